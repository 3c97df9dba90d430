/** The order, reply and handler types shared by the shop's services. */
export interface Order {
  readonly id: string;
  readonly item: string;
}

export interface Reply {
  readonly status: number;
  readonly text: string;
}

export type Handler = (order: Order) => Promise<Reply>;
