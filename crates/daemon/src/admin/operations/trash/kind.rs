//! What a kind of item must provide, so that the trash can list, find, undo and erase it.

use conclave_meta::ApiRight;
use conclave_node::Node;

use super::{PAGE_ITEMS, TrashRow};
use crate::admin::{AdminContext, AdminResult};

#[tonic::async_trait]
pub(super) trait Kind: Sync {
    /// The field `kind` of its lines.
    fn name(&self) -> &'static str;

    /// The permission with which an API token sees and erases these items.
    fn right(&self) -> ApiRight;

    /// Whether `text` has the form of this kind's ids. No two kinds share a form, because the cursor of a page is an id.
    fn is_id(&self, text: &str) -> bool;

    /// Whether the names are text of users, which must not outlive the items in the audit trail.
    fn has_names_of_users(&self) -> bool {
        false
    }

    /// The order must be stable, even if the item of the cursor has left the trash.
    async fn list(&self, node: &Node, selection: &Selection<'_>) -> AdminResult<Vec<TrashRow>>;

    /// The item with this id. It need not be measured.
    async fn with_id(&self, node: &Node, id: &str) -> AdminResult<Option<TrashRow>>;

    /// The items that an operator may mean by `name`.
    async fn named(&self, node: &Node, name: &str) -> AdminResult<Vec<TrashRow>> {
        self.list(node, &Selection { after: None, name: Some(name), wanted: PAGE_ITEMS, with_temporary: false }).await
    }

    /// Returns what was done, and what the admin must still do.
    async fn undo(&self, context: &AdminContext<'_>, id: &str) -> AdminResult<String>;

    /// Returns what was done.
    async fn erase(&self, context: &AdminContext<'_>, id: &str) -> AdminResult<String>;
}

/// Which items of one kind a page needs.
pub(super) struct Selection<'a> {
    /// The id of the last item of the previous page.
    pub after: Option<&'a str>,
    /// Only the items of this name, as an operator has typed it. A name that is invalid for the kind matches nothing.
    pub name: Option<&'a str>,
    /// How many items the page has space for. Further ones are dropped.
    pub wanted: usize,
    /// Whether temporary rooms are among them.
    pub with_temporary: bool,
}
