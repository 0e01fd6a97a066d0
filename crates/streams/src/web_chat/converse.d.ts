// The parts of Converse.js 14 that conclave.js uses. Only the type checker reads this file.

declare const converse: {
  initialize(settings: object): Promise<void>;
  plugins: { add(name: string, plugin: object): void };
  env: {
    Strophe: Record<"getBareJidFromJid" | "getResourceFromJid", (jid?: string | null) => string | null>;
    $iq(attributes: object): Builder;
  };
  ROOMSTATUS: Record<"ENTERED" | "DISCONNECTED", number>;
};

/** The part of Converse that only a plugin gets. */
interface Client {
  api: Api;
  /** A logout replaces it. */
  session: Session;
  /** The store of the account that has last logged in on a trusted device. */
  storage: { persistent?: Store };
  state: {
    chatboxes: Collection<Chat>;
    roster: Collection<Model<{ jid: string; nickname?: string; subscription?: string; requesting?: boolean }>>;
    bookmarks?: Collection<Model<Bookmark>> & { fetchBookmarksFromServer(): void };
    /** The SCRAM keys that a trusted device stores. */
    login_info?: Model;
  };
  exports: Record<"ChatBox" | "MUC" | "MUCOccupant", { prototype: Chat }> & {
    MUCOccupants: { prototype: Occupants };
    getDefaultMUCNickname(): string;
    handleMessageStanza(stanza: Element): Promise<void>;
  };
}

interface Store {
  keys(): Promise<string[]>;
  getItem(key: string): Promise<unknown>;
  getItems(keys: string[]): Promise<Record<string, unknown>>;
  setItem(key: string, value: unknown): Promise<unknown>;
  removeItem(key: string): Promise<void>;
}

/** The attributes of a message. An archive's id has the key `stanza_id ARCHIVE`. */
type StoredMessage = Record<string, unknown>;

interface Bookmark {
  jid: string;
  autojoin?: boolean;
  nick?: string;
  extensions?: string[];
}

interface Api {
  listen: Record<"on" | "once", <T extends unknown[]>(event: string, listener: (...values: T) => unknown) => void>;
  bookmarks: { set(changes: Bookmark, ...options: unknown[]): Promise<void> };
  connection: { get(): Connection; authenticated(): boolean };
  disco: { own: { features: { add(feature: string): void } } };
  rooms: { open(room: string, attributes: object, show: boolean): Promise<unknown> };
  settings: { set(settings: object): void };
  sendIQ(iq: Element | { tree(): Element }, ...options: unknown[]): Promise<Element>;
  waitUntil(event: string): Promise<void>;
}

interface Connection {
  /** The handler stays while it returns true or a promise, and until the socket closes. */
  addHandler(run: (stanza: Element) => boolean | Promise<void>, namespace: string | null, name: string, type?: string): Handler;
  handlers: Handler[];
  /** The handlers that were added since the last stanza. */
  addHandlers: Handler[];
  /** The user's bare JID. */
  authzid: string;
  /** The password, or the keys that SCRAM has derived from it. */
  pass?: unknown;
  scram_keys?: unknown;
  mechanisms: Record<string, { mechname: string; onChallenge(connection: Connection, challenge: string): unknown }>;
  reconnecting?: boolean;
  status?: number;
  hasResumed(): boolean;
  /** Reconnects, or logs out. */
  onDisconnected(): void;
}

interface Handler {
  name: string | null;
  ns?: string | null;
  type?: string | null;
}

interface Model<Attributes = Record<string, unknown>> {
  /** Absent once the model is destroyed. */
  collection?: object;
  get<Key extends keyof Attributes>(key: Key): Attributes[Key];
  previous<Key extends keyof Attributes>(key: Key): Attributes[Key];
  save(changes: Partial<Attributes>): void;
  on(event: string, listener: (model: this) => void): void;
  destroy(): void;
}

interface Collection<Item> extends Pick<Item[], "filter" | "forEach"> {
  get(id: string | null): Item | undefined;
  where(attributes: object): Item[];
  on(event: string, listener: (item: Item) => void): void;
}

type Session = Model<{
  num_stanzas_handled_by_server: number;
  unacked_stanzas: string[];
  smacks_resumed: boolean;
  roster_cached: boolean;
}>;

/** A direct chat, a room or an occupant. Only a room has the optional members. */
interface Chat extends Model {
  messages: Collection<Message> & { fetched: Promise<void> };
  createMessageStanza(message: Message): Promise<unknown>;
  getUpdatedMessageAttributes(message: Message, copy: object): Promise<{ body?: string }>;
  handleErrorMessageStanza(stanza: Element): Promise<void>;
  /** Whether a query to the archive may start or end at this message. */
  isChatMessage(message: Message): boolean;
  getDisplayName(): string;
  /** Whether it is behind another chat, scrolled up, or in a tab in the background. The list of contacts lacks it. */
  isHidden?(): boolean;

  occupants?: Occupants;
  session?: Model<{ connection_status: number }>;
  clearOccupantsCache?(): void;
  join?(nick: string): void;
  onNicknameClash?(presence: Element): void;
  registerHandlers?(): void;
  rejoin?(): void;
  setNickname?(nick: string): void;
}

interface Occupants extends Collection<Chat> {
  create(attributes: Record<string, unknown>, options?: object): Chat;
  findOccupant(attributes: object): Chat | null | undefined;
}

interface Message extends Model {
  isRetracted(): boolean;
}

/** The element that shows the messages of a chat. */
interface MessageHistory extends HTMLElement {
  model: Chat;
  /** Those of the chat's messages that are in the window. */
  messages: Message[];
  render(): unknown;
  renderMessage(message: Message): unknown;
}

/** Builds a stanza. `c` adds a child and enters it, and `t` adds text. */
interface Builder {
  c(name: string, attributes?: object): Builder;
  t(text: string): Builder;
  up(): Builder;
  tree(): Element;
}
