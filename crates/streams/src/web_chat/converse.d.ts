// The parts of Converse.js 14 that the plugin uses. Only the type checker reads this file.

declare const converse: {
  initialize(settings: object): Promise<void>;
  plugins: { add(name: string, plugin: object): void };
  env: {
    Strophe: Record<"getBareJidFromJid" | "getResourceFromJid", (jid?: string | null) => string | null>;
    $iq(attributes: object): Builder;
    u: { getUniqueId(): string };
  };
  ROOMSTATUS: Record<"ENTERED" | "CONNECTING" | "DISCONNECTED" | "DESTROYED", number>;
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
    roster: Collection<Contact>;
    presences: Collection<Model>;
    profile: Profile;
    bookmarks?: Collection<Model<Bookmark>> & { fetchBookmarksFromServer(): void };
    /** The SCRAM keys that a trusted device stores. */
    login_info?: Model;
  };
  exports: Record<"ChatBox" | "MUCOccupant", { prototype: Chat }> & {
    MUC: { prototype: Room };
    MUCOccupants: { prototype: Occupants };
    Message: { prototype: Message };
    MUCMessage: { prototype: Message };
    MAMPlaceholderMessage: { prototype: Placeholder; new (attributes: object): Placeholder };
    Profile: { prototype: Profile };
    getDefaultMUCNickname(): string;
    handleMAMResult(chat: Chat, result: { messages: Element[] }, query: object): Promise<void>;
    handleMessageStanza(stanza: Element): Promise<void>;
  };
}

interface Contact extends Model<{ jid: string; nickname?: string; subscription?: string; requesting?: boolean }> {
  getDisplayName(): string;
}

interface Profile extends Model {
  getDisplayName(options?: object): string;
}

interface Store {
  keys(): Promise<string[]>;
  getItem(key: string): Promise<unknown>;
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
  chats: Record<"get" | "open", (jid: string, attributes: object, force: boolean) => Promise<Chat>>;
  disco: {
    own: { features: { add(feature: string): void } };
    info(jid: string): Promise<Element>;
    supports(feature: string, jid: string): Promise<boolean>;
  };
  elements: { registry: { [Name in keyof Views]: { prototype: Views[Name] } } };
  rooms: { open(room: string, attributes: { roomconfig?: object } | undefined, show: boolean): Promise<Chat> };
  settings: { set(settings: object): void };
  sendIQ(iq: Element | { tree(): Element }, ...options: unknown[]): Promise<Element>;
  waitUntil(event: string): Promise<void>;
}

interface Connection {
  /** The handler stays while it returns true or a promise, and until the socket closes. */
  addHandler(run: (stanza: Element) => boolean | Promise<void>, namespace: string | null, name: string, type?: string): Handler;
  deleteHandler(handler: Handler): void;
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
  collection?: { models: Model[]; chatbox?: Chat; chatroom?: Chat };
  get<Key extends keyof Attributes>(key: Key): Attributes[Key];
  previous<Key extends keyof Attributes>(key: Key): Attributes[Key];
  save(changes: Partial<Attributes>): void;
  /** Changes attributes without storing them. */
  set(changes: Partial<Attributes>): void;
  toJSON(): unknown;
  on(event: string, listener: (model: this) => void): void;
  once(event: string, listener: (model: this) => void): void;
  trigger(event: string): void;
  destroy(): void;
}

interface Collection<Item> extends Pick<Item[], "filter" | "forEach"> {
  models: Item[];
  add(item: Item): void;
  remove(item: Item): void;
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
  /** Settles when all received messages are in `messages`. */
  msg_chain?: Promise<void>;
  /** What the view remembers. Only `scrolled` is Converse's own. */
  ui: Model<{ scrolled: boolean; is_reading_down: boolean; window?: Span; target?: Message }>;
  canPostMessages(): boolean;
  createMessageStanza(message: Message): Promise<unknown>;
  getUpdatedMessageAttributes(message: Message, copy: StoredMessage): Promise<StoredMessage>;
  incrementUnreadMsgsCounter(message: Message): void;
  onMessage(attributes: StoredMessage | Error): Promise<void>;
  retractOwnMessage(message: Message): void;
  sendMessage(attributes: object): Promise<Message | undefined>;
  setChatState(state: string, options?: object): Chat;
  handleErrorMessageStanza(stanza: Element): Promise<void>;
  /** Whether a query to the archive may start or end at this message. */
  isChatMessage(message: Message): boolean;
  getDisplayName(): string;
  /** Whether it is behind another chat, scrolled up, or in a tab in the background. The list of contacts lacks it. */
  isHidden?(): boolean;

  occupants?: Occupants;
  session?: Model<{ connection_status: number }>;
  clearOccupantsCache?(): void;
  onNicknameClash?(presence: Element): void;
  registerHandlers?(): void;
  rejoin?(): void;
  setNickname?(nick: string): void;
}

interface Room extends Chat {
  createInfoMessageFromPresence(code: string, presence: { from: string; nick: string; is_self: boolean }): void;
  createMessage(attributes: object): Promise<Message>;
  /** Shows the room if the user has chosen it, or if no other chat is open. */
  maybeShow(isChosen?: boolean): Room;
  join(nick?: string, password?: string): Promise<void>;
  onPresence(presence: Element): void;
  onErrorPresence(presence: Element): void;
  setDisconnectionState(...details: unknown[]): void;
}

interface Occupants extends Collection<Chat> {
  create(attributes: Record<string, unknown>, options?: object): Chat;
  findOccupant(attributes: object): Chat | null | undefined;
}

interface Message extends Model {
  collection?: { models: Message[]; chatbox: Chat };
  /** What the user is uploading. */
  file?: File;
  isFollowup(): boolean;
  isRetracted(): boolean;
  mayBeRetracted(): boolean;
  sendSlotRequestStanza(): Promise<Element>;
}

/** Stands in a chat for messages that only the archive has. */
interface Placeholder extends Message {
  defaults(): object;
  fetchMissingMessages(): Promise<void>;
}

/** The custom elements, by their names. */
interface Views {
  "converse-add-muc-modal": { normalizeNode(name: string): string };
  "converse-change-password-form": { alert_message: string; onSubmit(event: Event): Promise<void> };
  "converse-confirm-modal": Dialog;
  "converse-controlbox": View<Model | undefined>;
  "converse-icon": { color: string; size: string; css: string; getStyles(): string };
  "converse-login-form": View;
  "converse-message-actions": View<Message> & {
    onMessageEditButtonClicked(event: Event): Promise<void>;
    onMessageQuoteButtonClicked(event: Event): void;
  };
  "converse-message-form": View<Chat> & { onFormSubmitted(event?: Event): Promise<void>; onKeyDown(event: KeyboardEvent): void };
  "converse-message-history": MessageHistory;
  "converse-muc": View<Chat | undefined>;
  "converse-muc-bottom-panel": View<Chat | undefined>;
  "converse-reply-context": View<Message> & { model_with_messages: Chat; getRepliedMessage(): Message | undefined };
}

/** An element of Lit. */
interface View<Shown = unknown> extends HTMLElement {
  model: Shown;
  /** Listens until the element leaves the page. */
  listenTo(source: object, events: string, listener: () => unknown): void;
  requestUpdate(): void;
  scheduleUpdate(): void | Promise<void>;
  shouldUpdate(): boolean;
  render(): unknown;
  firstUpdated(): void;
  updated(): void;
}

interface Dialog extends View {
  onKeyDown: (event: KeyboardEvent) => void;
  disconnectedCallback(): void;
}

/** The element that shows the messages of a chat. */
interface MessageHistory extends View<Chat> {
  renderMessage(message: Message): unknown;
}

type MessageRow = View<Message>;

/** Builds a stanza. `c` adds a child and enters it, and `t` adds text. */
interface Builder {
  c(name: string, attributes?: object): Builder;
  t(text: string): Builder;
  up(): Builder;
  tree(): Element;
}
