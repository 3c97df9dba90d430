import io.grpc.CallOptions;
import io.grpc.ManagedChannel;
import io.grpc.MethodDescriptor;
import io.grpc.Status;
import io.grpc.netty.NettyChannelBuilder;
import io.grpc.stub.ClientCalls;
import io.grpc.stub.StreamObserver;
import java.io.BufferedReader;
import java.io.ByteArrayInputStream;
import java.io.IOException;
import java.io.InputStream;
import java.io.InputStreamReader;
import java.io.UncheckedIOException;
import java.util.Base64;

/**
 * Makes gRPC calls with grpc-java, all over one connection. Each line of its input is a call: an id, "unary" or "stream", "gzip"
 * or "identity", the method, and the message in base64. Each line of its output is an id with a message in base64, or with the
 * status that ends the call.
 */
final class GrpcJava {
  private static final MethodDescriptor.Marshaller<byte[]> BYTES =
      new MethodDescriptor.Marshaller<>() {
        @Override
        public InputStream stream(byte[] message) {
          return new ByteArrayInputStream(message);
        }

        @Override
        public byte[] parse(InputStream message) {
          try {
            return message.readAllBytes();
          } catch (IOException error) {
            throw new UncheckedIOException(error);
          }
        }
      };

  public static void main(String[] arguments) throws IOException {
    ManagedChannel channel =
        NettyChannelBuilder.forAddress("127.0.0.1", Integer.parseInt(arguments[0]))
            .usePlaintext()
            .maxInboundMessageSize(16 * 1024 * 1024)
            .build();
    BufferedReader input = new BufferedReader(new InputStreamReader(System.in));
    for (String line = input.readLine(); line != null; line = input.readLine()) begin(channel, line.split(" ", -1));
    channel.shutdownNow();
  }

  private static void begin(ManagedChannel channel, String[] call) {
    boolean isUnary = call[1].equals("unary");
    MethodDescriptor<byte[], byte[]> method =
        MethodDescriptor.newBuilder(BYTES, BYTES)
            .setType(isUnary ? MethodDescriptor.MethodType.UNARY : MethodDescriptor.MethodType.BIDI_STREAMING)
            .setFullMethodName(call[3])
            .build();
    CallOptions options = CallOptions.DEFAULT.withCompression(call[2]);
    byte[] message = Base64.getDecoder().decode(call[4]);
    StreamObserver<byte[]> printer = new Printer(call[0]);
    if (isUnary) ClientCalls.asyncUnaryCall(channel.newCall(method, options), message, printer);
    else ClientCalls.asyncBidiStreamingCall(channel.newCall(method, options), printer).onNext(message);
  }

  private static final class Printer implements StreamObserver<byte[]> {
    private final String id;

    Printer(String id) {
      this.id = id;
    }

    @Override
    public void onNext(byte[] message) {
      System.out.println(id + " message " + Base64.getEncoder().encodeToString(message));
    }

    @Override
    public void onError(Throwable error) {
      Status status = Status.fromThrowable(error);
      System.out.println(id + " " + status.getCode() + " " + status.getDescription());
    }

    @Override
    public void onCompleted() {
      System.out.println(id + " OK ");
    }
  }
}
