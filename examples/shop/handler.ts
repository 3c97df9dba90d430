/** The types that the shop's services share. */
export interface Order {
  readonly id: string;
  readonly item: string;
}

export interface Reply {
  readonly status: number;
  readonly text: string;
}

export interface Handlers {
  readonly browse?: (item: string) => Promise<Reply>;
  readonly order?: (order: Order) => Promise<Reply>;
}
