//! The topics under which `docs/reference/configuration.md` and the console list the settings.

macro_rules! topics {
    ($($topic:ident: $title:literal,)+) => {
        #[derive(Clone, Copy, PartialEq, Eq)]
        pub(super) enum Topic { $($topic,)+ }

        pub(super) const TOPICS: &[(Topic, &str)] = &[$((Topic::$topic, $title),)+];
    };
}

topics! {
    Domains: "Domains and data directory",
    Tls: "TLS and passwords",
    Logins: "LDAP, tokens and other logins",
    Listeners: "Client listeners",
    Web: "WebSocket",
    Files: "Uploaded files",
    Components: "Component mode and components",
    Federation: "Federation",
    Remote: "Limits for remote users",
    Phones: "Push and calls",
    Monitoring: "Monitoring, logging and the HTTP API",
    Applications: "Applications",
    Forming: "Forming a cluster",
    Failover: "Failover and replication",
    Permissions: "Admins and permissions",
    Information: "Service information",
    Rooms: "Rooms and archives",
    Disk: "Disk space",
    Budgets: "Budgets of an account",
    Connections: "Connections and sessions",
    Timeouts: "Timeouts",
    Sizes: "Stanza sizes",
    Rates: "Rate limits",
    Queues: "Outbound queues",
}

impl Topic {
    pub(super) fn title(self) -> &'static str {
        TOPICS[self as usize].1
    }
}
