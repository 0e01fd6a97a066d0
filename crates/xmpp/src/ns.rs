//! The XML namespaces that Conclave uses.

use std::borrow::Cow;

macro_rules! namespaces {
    ($($(#[$doc:meta])* $name:ident = $value:literal;)*) => {
        $($(#[$doc])* pub const $name: &str = $value;)*

        /// Returns a known namespace as a static string, which is free to clone. Copies any other.
        pub fn intern(namespace: &str) -> Cow<'static, str> {
            match namespace {
                $($value => Cow::Borrowed($value),)*
                other => Cow::Owned(other.to_owned()),
            }
        }
    };
}

namespaces! {
    /// RFC 6120 §4.8.2: content of client-to-server streams.
    CLIENT = "jabber:client";
    /// RFC 6120 §4.8.2: content of server-to-server streams.
    SERVER = "jabber:server";
    /// XEP-0114: content of the streams of components.
    COMPONENT = "jabber:component:accept";
    /// XEP-0220: server dialback.
    DIALBACK = "jabber:server:dialback";
    /// XEP-0220: the stream feature.
    DIALBACK_FEATURE = "urn:xmpp:features:dialback";
    /// RFC 6120 §4.8.1: the stream itself.
    STREAM = "http://etherx.jabber.org/streams";
    /// RFC 6120 §4.9.2: stream error conditions.
    STREAM_ERRORS = "urn:ietf:params:xml:ns:xmpp-streams";
    /// RFC 6120 §8.3.2: stanza error conditions.
    STANZA_ERRORS = "urn:ietf:params:xml:ns:xmpp-stanzas";
    /// RFC 6120 §5.4: STARTTLS.
    TLS = "urn:ietf:params:xml:ns:xmpp-tls";
    /// RFC 6120 §6.4: SASL.
    SASL = "urn:ietf:params:xml:ns:xmpp-sasl";
    /// XEP-0440: channel-binding types.
    SASL_CHANNEL_BINDING = "urn:xmpp:sasl-cb:0";
    /// XEP-0478: the limits of a stream.
    STREAM_LIMITS = "urn:xmpp:stream-limits:0";
    /// RFC 6120 §4.9.3.14: the application-specific condition `stanza-too-big`.
    ERRORS = "urn:xmpp:errors";
    /// RFC 6120 §7: resource binding.
    BIND = "urn:ietf:params:xml:ns:xmpp-bind";
    /// The legacy session establishment of RFC 3921. The server does not advertise it, but answers such requests.
    SESSION = "urn:ietf:params:xml:ns:xmpp-session";
    /// Namespaces in XML: the `xml` prefix.
    XML = "http://www.w3.org/XML/1998/namespace";
    /// Namespaces in XML: the `xmlns` prefix.
    XMLNS = "http://www.w3.org/2000/xmlns/";
    /// XEP-0004 data forms.
    DATA = "jabber:x:data";
    /// XEP-0122 validation of form fields.
    DATA_VALIDATE = "http://jabber.org/protocol/xdata-validate";
    /// XEP-0030 discovery of an entity's identity and features.
    DISCO_INFO = "http://jabber.org/protocol/disco#info";
    /// XEP-0030 discovery of an entity's items.
    DISCO_ITEMS = "http://jabber.org/protocol/disco#items";
    /// XEP-0045 joining.
    MUC = "http://jabber.org/protocol/muc";
    /// XEP-0045 occupant details, status codes and invitations.
    MUC_USER = "http://jabber.org/protocol/muc#user";
    /// XEP-0045 roles and affiliations.
    MUC_ADMIN = "http://jabber.org/protocol/muc#admin";
    /// XEP-0045 configuration and destruction.
    MUC_OWNER = "http://jabber.org/protocol/muc#owner";
    /// XEP-0045 FORM_TYPE of the configuration form.
    MUC_ROOMCONFIG = "http://jabber.org/protocol/muc#roomconfig";
    /// XEP-0045 FORM_TYPE of the discovery form of a room.
    MUC_ROOMINFO = "http://jabber.org/protocol/muc#roominfo";
    /// XEP-0045 FORM_TYPE of the registration form.
    MUC_REGISTER = "http://jabber.org/protocol/muc#register";
    /// XEP-0045 FORM_TYPE of a request for voice.
    MUC_REQUEST = "http://jabber.org/protocol/muc#request";
    /// XEP-0045 §6.4 feature: the room preserves the sender's message id.
    MUC_STABLE_ID = "http://jabber.org/protocol/muc#stable_id";
    /// XEP-0410 feature: the room itself answers self-pings.
    MUC_SELF_PING = "http://jabber.org/protocol/muc#self-ping-optimization";
    /// XEP-0045 §18.1.1 allowable traffic.
    MUC_TRAFFIC = "http://jabber.org/protocol/muc#traffic";
    /// XEP-0307 names for new rooms.
    MUC_UNIQUE = "http://jabber.org/protocol/muc#unique";
    /// XEP-0157 FORM_TYPE of a service's contact addresses.
    SERVER_INFO = "http://jabber.org/network/serverinfo";
    /// XEP-0433 search for public rooms.
    CHANNEL_SEARCH = "urn:xmpp:channel-search:0:search";
    /// XEP-0433 FORM_TYPE of a search.
    CHANNEL_SEARCH_PARAMS = "urn:xmpp:channel-search:0:search-params";
    /// XEP-0433 error conditions.
    CHANNEL_SEARCH_ERROR = "urn:xmpp:channel-search:0:error";
    /// XEP-0249 direct invitations, and the legacy form of mediated invitations.
    CONFERENCE = "jabber:x:conference";
    /// XEP-0059 result set management.
    RSM = "http://jabber.org/protocol/rsm";
    /// XEP-0077 registration.
    REGISTER = "jabber:iq:register";
    /// RFC 6121 §2 roster.
    ROSTER = "jabber:iq:roster";
    /// XEP-0049 private storage.
    PRIVATE = "jabber:iq:private";
    /// XEP-0054 vCards.
    VCARD = "vcard-temp";
    /// XEP-0153 hashes of avatars in presences.
    VCARD_UPDATE = "vcard-temp:x:update";
    /// XEP-0060 publish-subscribe.
    PUBSUB = "http://jabber.org/protocol/pubsub";
    /// XEP-0060 requests of a node's owner.
    PUBSUB_OWNER = "http://jabber.org/protocol/pubsub#owner";
    /// XEP-0060 notifications.
    PUBSUB_EVENT = "http://jabber.org/protocol/pubsub#event";
    /// XEP-0060 error conditions.
    PUBSUB_ERRORS = "http://jabber.org/protocol/pubsub#errors";
    /// XEP-0402 bookmarks.
    BOOKMARKS = "urn:xmpp:bookmarks:1";
    /// XEP-0048 bookmarks.
    BOOKMARKS_OLD = "storage:bookmarks";
    /// XEP-0084: the picture of an avatar.
    AVATAR_DATA = "urn:xmpp:avatar:data";
    /// XEP-0084: the description of an avatar.
    AVATAR_METADATA = "urn:xmpp:avatar:metadata";
    /// XEP-0012 last activity.
    LAST = "jabber:iq:last";
    /// The details of an invitation, for the page behind its link.
    INVITATION = "urn:conclave:invitation:1";
    /// Between nodes only: the real JID of an inviter, for the invitee's blocklist.
    INVITER = "urn:conclave:inviter:1";
    /// Between servers: the sender repeats unacknowledged stanzas on its next stream.
    REPEATS = "urn:conclave:repeats:1";
    /// XEP-0092 software version.
    VERSION = "jabber:iq:version";
    /// XEP-0199 ping.
    PING = "urn:xmpp:ping";
    /// XEP-0202 entity time.
    TIME = "urn:xmpp:time";
    /// XEP-0203 delayed delivery.
    DELAY = "urn:xmpp:delay";
    /// XEP-0091 legacy delayed delivery, replaced by XEP-0203.
    DELAY_OLD = "jabber:x:delay";
    /// XEP-0317 hats.
    HATS = "urn:xmpp:hats:0";
    /// XEP-0317 FORM_TYPE of the commands for hats.
    HATS_COMMANDS = "urn:xmpp:hats:commands";
    /// XEP-0050 ad-hoc commands.
    COMMANDS = "http://jabber.org/protocol/commands";
    /// XEP-0085 chat states.
    CHAT_STATES = "http://jabber.org/protocol/chatstates";
    /// XEP-0115 entity capabilities.
    CAPS = "http://jabber.org/protocol/caps";
    /// XEP-0280 carbons.
    CARBONS = "urn:xmpp:carbons:2";
    /// XEP-0297 forwarding.
    FORWARD = "urn:xmpp:forward:0";
    /// XEP-0313 archives.
    MAM = "urn:xmpp:mam:2";
    /// XEP-0431 full-text search in archives.
    FULLTEXT = "urn:xmpp:fulltext:0";
    /// XEP-0308 last message correction.
    CORRECT = "urn:xmpp:message-correct:0";
    /// XEP-0333 displayed markers.
    CHAT_MARKERS = "urn:xmpp:chat-markers:0";
    /// XEP-0184: delivery receipts.
    RECEIPTS = "urn:xmpp:receipts";
    /// XEP-0334 processing hints.
    HINTS = "urn:xmpp:hints";
    /// XEP-0335 JSON containers.
    JSON = "urn:xmpp:json:0";
    /// XEP-0359 stanza ids.
    STANZA_ID = "urn:xmpp:sid:0";
    /// XEP-0372 references, among them mentions.
    REFERENCE = "urn:xmpp:reference:0";
    /// XEP-0452 notifications for mentioned users.
    MENTIONS = "urn:xmpp:mmn:0";
    /// XEP-0215: STUN and TURN servers.
    EXTERNAL_SERVICES = "urn:xmpp:extdisco:2";
    /// XEP-0353: the messages that begin a call.
    CALLS = "urn:xmpp:jingle-message:0";
    /// XEP-0357 push notifications.
    PUSH = "urn:xmpp:push:0";
    /// XEP-0357 §7: the form in a notification.
    PUSH_SUMMARY = "urn:xmpp:push:summary";
    /// XEP-0488 invite tokens.
    INVITE_TOKENS = "urn:xmpp:muc-token-invite:0";
    /// XEP-0380 explicit encryption.
    ENCRYPTION = "urn:xmpp:eme:0";
    /// XEP-0377 spam reporting.
    REPORTING = "urn:xmpp:reporting:1";
    /// XEP-0377 spam reporting, version 0.
    REPORTING_OLD = "urn:xmpp:reporting:0";
    /// XEP-0421 occupant ids.
    OCCUPANT_ID = "urn:xmpp:occupant-id:0";
    /// XEP-0422 fastening, as version 0 of XEP-0425 uses it.
    FASTEN = "urn:xmpp:fasten:0";
    /// XEP-0425 moderation.
    MODERATE = "urn:xmpp:message-moderate:1";
    /// XEP-0425 moderation, version 0.
    MODERATE_OLD = "urn:xmpp:message-moderate:0";
    /// XEP-0424 retraction, version 0.
    RETRACT_OLD = "urn:xmpp:message-retract:0";
    /// XEP-0424 retraction.
    RETRACT = "urn:xmpp:message-retract:1";
    /// XEP-0436 versions of the presences in a room.
    PRESENCE_VERSIONS = "urn:xmpp:muc-presence-versioning:0";
    /// XEP-0463 versions of the affiliations in a room.
    AFFILIATION_VERSIONS = "urn:xmpp:muc:affiliations:1";
    /// XEP-0437 activity in rooms. Only its payload is used.
    ROOM_ACTIVITY = "urn:xmpp:rai:0";
    /// XEP-0444 reactions.
    REACTIONS = "urn:xmpp:reactions:0";
    /// XEP-0447 shared files.
    FILE_SHARING = "urn:xmpp:sfs:0";
    /// XEP-0490 read markers.
    MDS = "urn:xmpp:mds:displayed:0";
    /// XEP-0033 extended addresses.
    ADDRESS = "http://jabber.org/protocol/address";
    /// XEP-0191 blocking.
    BLOCKING = "urn:xmpp:blocking";
    /// Conclave's own extension: timed bans and mutes, and the moderation audit log.
    MODERATION = "urn:conclave:moderation:1";
    /// Conclave's own extension: unread counts, and the list of conversations.
    UNREAD = "urn:conclave:unread:1";
    /// Conclave's own extension: a search in many rooms.
    ROOM_SEARCH = "urn:conclave:search:1";
    /// RFC 7395: `<open/>` and `<close/>` of a stream over WebSocket.
    FRAMING = "urn:ietf:params:xml:ns:xmpp-framing";
    /// XEP-0352 client state indication.
    CSI = "urn:xmpp:csi:0";
    /// XEP-0198 stream management.
    SM = "urn:xmpp:sm:3";
    /// XEP-0388: SASL2, a login with inline steps.
    SASL2 = "urn:xmpp:sasl:2";
    /// XEP-0484: logins with a token that the server has issued.
    FAST = "urn:xmpp:fast:0";
    /// XEP-0445: presenting an invitation before a registration.
    PREAUTH = "urn:xmpp:pars:0";
    /// XEP-0386: resource binding inside a SASL2 login.
    BIND2 = "urn:xmpp:bind:0";
    /// XEP-0227: the portable import and export format.
    PIE = "urn:xmpp:pie:0";
    /// XEP-0227: SCRAM keys.
    PIE_SCRAM = "urn:xmpp:pie:0#scram";
}
