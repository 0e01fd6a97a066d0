//! A SASL2 login (XEP-0388). In the same exchange, the client can resume a session, or bind a resource and enable stream
//! management (XEP-0386, XEP-0198 §9). The stream emits the same actions as for a classic login. One `<success/>` reports all
//! outcomes, and the stream does not restart.

use super::management::Managing;
use super::{Action, Done, Question, Stream, features, send};
use crate::element::Element;
use crate::jid::{BareJid, FullJid};
use crate::sasl::{Failure, FailureCondition};
use crate::{keyed_hash, ns};

/// An `<authenticate/>` that is not answered yet.
pub(super) struct Inline {
    pub request: Element,
    /// The results of the login's steps so far. They become the children of the SASL2 `<success/>`.
    pub outcomes: Vec<Element>,
}

impl Inline {
    pub fn of(request: &Element) -> Box<Inline> {
        Box::new(Inline { request: request.clone(), outcomes: Vec::new() })
    }

    fn bind(&self) -> Option<&Element> {
        self.request.child("bind", ns::BIND2)
    }
}

/// Builds the SASL2 stream feature. It offers `mechanisms`, inline binding, and optionally XEP-0198, carbons and FAST.
pub(super) fn feature<'a>(
    mechanisms: impl Iterator<Item = &'a str>,
    offers_management: bool,
    offers_carbons: bool,
    fast: Option<Element>,
) -> Element {
    let with_binding =
        [ns::CSI].into_iter().chain(offers_management.then_some(ns::SM)).chain(offers_carbons.then_some(ns::CARBONS));
    let with_binding = with_binding.map(|var| Element::new("feature", ns::BIND2).with("var", var));
    let bind = Element::new("bind", ns::BIND2).with_child(Element::new("inline", ns::BIND2).with_children(with_binding));
    let inline = Element::new("inline", ns::SASL2).with_children(offers_management.then(|| Element::new("sm", ns::SM)));
    let mechanisms = mechanisms.map(|name| Element::new("mechanism", ns::SASL2).with_text(name));
    Element::new("authentication", ns::SASL2).with_children(mechanisms).with_child(inline.with_child(bind).with_children(fast))
}

/// The `<failure/>` in the format of XEP-0388 §2.6.2.
pub(super) fn failure(failure: Failure) -> Element {
    let text = failure.text.map(|text| Element::new("text", ns::SASL2).with_text(text));
    Element::new("failure", ns::SASL2).with_child(Element::new(failure.condition.as_str(), ns::SASL)).with_children(text)
}

impl Stream {
    /// Whether a SASL2 login is in progress: the server has yet to answer the client's `<authenticate/>`.
    pub(super) fn is_inline(&self) -> bool {
        self.negotiation.as_ref().is_some_and(|negotiation| negotiation.inline.is_some())
    }

    /// After SASL2 authentication, starts any requested resumption or bind.
    pub(super) fn begin_inline(&mut self, out: &mut Vec<Action>) -> Done {
        let Some(inline) = self.inline() else { return Ok(()) };
        let Some(resume) = inline.request.child("resume", ns::SM) else { return self.bind_inline(out) };
        let step = Managing::resume(resume)?;
        self.ask(Question::Resume, Action::Manage(step), out)
    }

    /// Continues a SASL2 login after its attempt to resume a session. If `session` is `Some`, the login is complete. Otherwise
    /// the resumption failed, and the login goes on to bind a resource.
    pub(super) fn resumed_inline(&mut self, outcome: Element, session: Option<FullJid>, out: &mut Vec<Action>) -> Done {
        self.inline().into_iter().for_each(|inline| inline.outcomes.push(outcome.clone()));
        if session.is_none() {
            return self.bind_inline(out);
        }
        (self.session, self.is_managed) = (session, true);
        // XEP-0198 §9.2: after an inline resumption, the server sends no stream features.
        self.succeed(None, out);
        Ok(())
    }

    /// Identifies the client installation during [`Action::Bind`]. `None` if the client sent no `<user-agent/>` id. The caller
    /// must end earlier sessions of the same installation (XEP-0386 §3.2).
    pub fn installation(&self) -> Option<Installation> {
        self.installation_of(self.account()?)
    }

    pub(super) fn installation_of(&self, account: &BareJid) -> Option<Installation> {
        let agent = self.negotiation.as_ref()?.inline.as_ref()?.request.child("user-agent", ns::SASL2)?;
        let id = agent.attribute("id").filter(|id| !id.is_empty())?;
        Some(Installation::of(&self.settings.decoy_secret, account, id))
    }

    /// The client's `<bind/>` during [`Action::Bind`]; `None` unless it uses Bind2.
    pub fn bind2_request(&self) -> Option<&Element> {
        self.negotiation.as_ref()?.inline.as_ref()?.bind()
    }

    fn bind_inline(&mut self, out: &mut Vec<Action>) -> Done {
        let installation = self.installation();
        let Some(negotiation) = self.negotiation.as_deref_mut() else { return Ok(()) };
        let (Some(inline), Some(account)) = (&negotiation.inline, &negotiation.account) else { return Ok(()) };
        let Some(bind) = inline.bind() else { return self.succeed_with_features(None, out) };
        let tag = bind.child("tag", ns::BIND2).map(Element::text).unwrap_or_default();
        let own = installation.map_or_else(|| negotiation.nonces.make("resource"), Installation::into_resource);
        let tagged = super::bind::prepared(account, &format!("{tag}/{own}")).ok().filter(|_| !tag.is_empty());
        self.ask(Question::Bind, Action::Bind { resource: tagged.unwrap_or(own) }, out)
    }

    /// Continues after the inline bind. If `session` is `None`, the bind has failed, and so does the whole login (XEP-0386 §3.3).
    pub(super) fn bound_inline(&mut self, session: Option<FullJid>, out: &mut Vec<Action>) -> Done {
        if session.is_none() {
            self.negotiation.iter_mut().for_each(|negotiation| negotiation.account = None);
            self.parser.set_limits(self.settings.before_authentication);
            let text = Some("no resource can be bound at the moment; close another session, or try again");
            return self.failed(Failure { condition: FailureCondition::TemporaryAuthFailure, text }, out);
        }
        self.session = session;
        let Some(bind) = self.inline().and_then(|inline| inline.bind().cloned()) else { return Ok(()) };
        out.extend(bind.child("inactive", ns::CSI).map(|_| Action::Active(false)));
        let Some(enable) = bind.child("enable", ns::SM) else { return self.enabled_inline(None, out) };
        self.is_managed = true;
        self.ask(Question::Enable, Action::Manage(Managing::enable(enable)), out)
    }

    pub(super) fn enabled_inline(&mut self, enabled: Option<Element>, out: &mut Vec<Action>) -> Done {
        self.succeed_with_features(Some(Element::new("bound", ns::BIND2).with_children(enabled)), out)
    }

    fn succeed_with_features(&mut self, bound: Option<Element>, out: &mut Vec<Action>) -> Done {
        let caps = self.caps().cloned();
        self.succeed(bound, out);
        let limits = self.limits_feature();
        let offered = features::after_login(&self.settings, self.session.is_some(), self.is_managed, caps.as_ref(), limits);
        self.say(&[&offered], out);
        Ok(())
    }

    fn succeed(&mut self, bound: Option<Element>, out: &mut Vec<Action>) {
        let who = self.session.as_ref().map(|session| session.as_str()).or_else(|| Some(self.account()?.as_str()));
        let who = Element::new("authorization-identifier", ns::SASL2).with_text(who.unwrap_or_default());
        let inline = self.negotiation.as_mut().and_then(|negotiation| negotiation.inline.take());
        let (additional, outcomes): (Vec<_>, Vec<_>) =
            inline.into_iter().flat_map(|inline| inline.outcomes).partition(|outcome| outcome.namespace() == ns::SASL2);
        out.push(send(
            &Element::new("success", ns::SASL2).with_children(additional.into_iter().chain([who]).chain(outcomes).chain(bound)),
        ));
        self.negotiation.take_if(|_| self.session.is_some());
    }

    pub(super) fn inline(&mut self) -> Option<&mut Inline> {
        self.negotiation.as_mut()?.inline.as_deref_mut()
    }
}

/// The length of the hash that identifies a client installation. It is long enough to avoid chance collisions within an account.
const HASH_BYTES: usize = 9;

/// Identifies a client installation by a hash of its account and its user agent id. Every resource of the installation ends in
/// this hash, whatever `<tag/>` the client sent. The hash does not reveal the user agent id (XEP-0386 §3.2.1).
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Installation(String);

impl Installation {
    fn of(secret: &[u8; 32], account: &BareJid, agent: &str) -> Installation {
        let hash = keyed_hash(secret, &format!("resource {account} {agent}"));
        Installation(hex::encode(&hash[..HASH_BYTES]))
    }

    /// The resource for this client installation, without the client's `<tag/>` as a prefix.
    pub(super) fn into_resource(self) -> String {
        self.0
    }

    /// Whether `resource` was generated for this client installation.
    pub fn owns(&self, resource: &str) -> bool {
        resource.rsplit('/').next() == Some(self.0.as_str())
    }
}
