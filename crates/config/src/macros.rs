//! The macros that turn the rows of `table.rs` into `Settings`, `Limits`, `ParsedServiceSettings` and `KEYS`.

macro_rules! settings {
    (
        $($(#[doc = $help:literal])+ $vis:vis $field:ident $(as $key:literal)?: $type:ty = $default:expr,
            $parser:expr, $scope:ident, $topic:ident $(+ $rank:literal)?;)+
        [limits]
        $($(#[doc = $limit_help:literal])+ $limit:ident: $limit_type:ty = $limit_default:expr,
            $limit_parser:expr, $limit_scope:ident, $limit_topic:ident $(+ $limit_rank:literal)?;)+
    ) => {
        /// The settings of a node. All values are checked.
        #[allow(rustdoc::broken_intra_doc_links, reason = "the help texts have defaults in brackets")]
        #[derive(Clone, Debug)]
        pub struct Settings {
            $($(#[doc = $help])+ $vis $field: $type,)+
            pub limits: Limits,
            pub websocket: WebSocket,
            /// The settings for forming a cluster automatically through seed nodes. `None` if nodes join only with a token of
            /// `cluster invite`.
            pub entering: Option<Entering>,
            /// The TLS certificate for clients. Without one, the node listens on loopback only.
            pub certificate: Option<CertificateFiles>,
            /// The keys that were given; the others have their defaults.
            pub given: BTreeSet<&'static str>,
            /// For each key that was set explicitly: its value as text, and the source of that value.
            pub(crate) sources: BTreeMap<&'static str, (String, ValueSource)>,
        }

        impl Settings {
            /// The default of every setting. The result is not valid by itself, because `domain` has no default.
            pub(crate) fn defaults() -> Settings {
                Settings {
                    $($field: $default,)+
                    limits: Limits::default(),
                    websocket: WebSocket::default(),
                    entering: None,
                    certificate: None,
                    given: BTreeSet::new(),
                    sources: BTreeMap::new(),
                }
            }
        }

        /// The keys of `[limits]`. For rates and for connections per address, 0 means no limit.
        #[derive(Clone, PartialEq, Eq, Debug)]
        pub struct Limits {
            $($(#[doc = $limit_help])+ pub $limit: $limit_type,)+
        }

        impl Default for Limits {
            fn default() -> Limits {
                Limits { $($limit: $limit_default,)+ }
            }
        }

        service_settings!([] $($scope $field: $type,)+);

        pub(crate) static KEYS: LazyLock<Vec<Key>> = LazyLock::new(|| vec![
            $(key!(None, [$($key,)? stringify!($field)][0], $field, [$($help)+], $parser, $scope, $topic $($rank)?),)+
            $(key!(
                Some("limits"), stringify!($limit), limits.$limit, [$($limit_help)+], $limit_parser, $limit_scope,
                $limit_topic $($limit_rank)?
            ),)+
        ]);
    };
}

macro_rules! key {
    (
        $table:expr, $name:expr, $($field:ident).+, [$($help:literal)+], $parser:expr, $scope:ident,
        $topic:ident $($rank:literal)?
    ) => {
        Key {
            name: $name,
            table: $table,
            help: concat!($($help),+).trim(),
            scope: Scope::$scope,
            topic: crate::topic::Topic::$topic,
            #[cfg(test)]
            rank: [$($rank,)? 0][0],
            parser: $parser.into_field(|settings| &settings.$($field).+, |settings| &mut settings.$($field).+),
        }
    };
}

/// Declares `ParsedServiceSettings`, the struct of the cluster-wide settings. The macro recurses over all settings, and
/// collects the ones marked `Service` in its leading `[...]` argument.
macro_rules! service_settings {
    ([$($kept:tt)*] Service $field:ident: $type:ty, $($rest:tt)*) => {
        service_settings!([$($kept)* $field: $type,] $($rest)*);
    };
    ([$($kept:tt)*] $scope:ident $field:ident: $type:ty, $($rest:tt)*) => {
        service_settings!([$($kept)*] $($rest)*);
    };
    ([$($field:ident: $type:ty,)+]) => {
        /// The cluster-wide settings; each field means the same as in [`Settings`]. The XMPP domains are not among them: each
        /// node reads those from its own settings.
        #[derive(Clone, PartialEq, Eq, Debug)]
        pub struct ParsedServiceSettings {
            $(pub $field: $type,)+
            /// Only the cluster-wide limits (scope `Service`) are meaningful here.
            pub limits: Limits,
        }

        impl ParsedServiceSettings {
            pub(crate) fn of(settings: Settings) -> ParsedServiceSettings {
                ParsedServiceSettings { $($field: settings.$field,)+ limits: settings.limits }
            }
        }
    };
}
