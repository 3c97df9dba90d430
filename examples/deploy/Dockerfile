# docker build -f examples/deploy/Dockerfile -t polder:0.11.0 .
FROM node:26.15-slim AS build
WORKDIR /opt/polder
COPY . .
RUN npm ci

FROM node:26.15-slim
WORKDIR /opt/polder
COPY --from=build /opt/polder/package.json /opt/polder/package-lock.json ./
COPY --from=build /opt/polder/scripts scripts
COPY --from=build /opt/polder/packages packages
COPY --from=build /opt/polder/test/support/package.json test/support/
# The first stage has compiled everything, so no script needs to run.
RUN npm ci --omit=dev --ignore-scripts --workspace packages/cli \
  && ln -s /opt/polder/packages/cli/bin/polder.js /usr/local/bin/polder \
  && install -d -o node -g node -m 700 /var/lib/polder
USER node
ENV POLDER_DATA=/var/lib/polder POLDER_LISTEN_METRICS_URLS=http://0.0.0.0:2381
VOLUME /var/lib/polder
EXPOSE 2379 2380 2381
ENTRYPOINT ["polder"]
CMD ["serve"]
