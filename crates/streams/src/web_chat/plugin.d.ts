// The plugin's own types. Only the type checker reads this file.

interface ArchiveQuery {
  /** Without one, the query goes to the account's archive. */
  room?: string;
  fields?: Record<string, string | undefined>;
  paging: Paging;
}

/** XEP-0059. An empty `before` asks for the last page. */
interface Paging {
  max?: number;
  before?: string;
  after?: string;
}

interface ArchivePage {
  /** The oldest comes first. */
  stanzas: Element[];
  first?: string | null;
  isComplete: boolean;
}

/** Messages that a chat lacks. */
interface Gap {
  /** The archive's id of the message that follows the gap. */
  before?: string;
  /** The archive's id of the last record that was fetched from the older end. */
  after?: string;
  /** Where the placeholder stands among the messages. */
  time: string;
}

/** The times of the first and the last row of a window. Without `to`, it reaches the newest message. */
interface Span {
  from: string;
  to?: string;
}

/** A room, the direct chat with a peer, or all direct chats. */
interface SearchSource {
  name: string;
  room?: string;
  peer?: string;
  /** The archive's id of the message before which the search begins. */
  before?: string;
}

interface SearchScope {
  /** The archive that gets its own queries. */
  archive: SearchSource;
  /** The rooms that one request searches together. */
  rooms: SearchSource[];
}

interface Hit {
  chat: string;
  chatName: string;
  isInRoom: boolean;
  author: string;
  text: string;
  time: Date;
  /** The archive's id. */
  id: string;
  /** The id that the author has given the line's first version. Only a direct chat needs it. */
  messageId?: string;
}
