use super::*;

fn submit(name: &str, var: &str, values: &[&str], is_admin: bool) -> Result<AdminAction, StanzaError> {
    let field = Field::multi(FieldKind::TextMulti, var, values.iter().map(|value| (*value).to_owned()));
    let form = DataForm::new(FormKind::Submit, FORM_TYPE).field(field);
    let asked = Element::new("command", ns::COMMANDS).with("node", &format!("{FORM_TYPE}#{name}")).with_child(form.to_element());

    match AdminCommand::of(&asked).unwrap().plan(&asked, is_admin, "fresh")? {
        AdminPlan::Act(action, _) => Ok(action),
        reply => panic!("{reply:?}"),
    }
}

#[test]
fn each_submission_needs_an_admin() {
    for command in COMMANDS {
        let var = if command.on_jids.is_some() { JIDS } else { TEXT };
        assert!(submit(command.name, var, &["a@b"; JIDS_MAX], true).is_ok());
        assert_eq!(submit(command.name, var, &["a@b"], false).unwrap_err().condition, Condition::Forbidden);
    }
}

#[test]
fn the_values_of_an_announcement_are_its_lines() {
    let expected = Announcement::new("fresh", "one\n\ntwo", false).unwrap();
    assert_eq!(submit("announce", TEXT, &["one", "", "two"], true), Ok(AdminAction::Announce(expected)));
}

#[test]
fn a_bad_form_names_its_fault() {
    let long = "é".repeat(2049);
    for (name, var, values, fault) in [
        ("disable-user", JIDS, &["a@b"; JIDS_MAX + 1][..], "accountjids must have 1 to 20"),
        ("disable-user", "other", &["a@b"], "accountjids must have 1 to 20"),
        ("reenable-user", JIDS, &["a@b", "a b@c"], "\"a b@c\" is not a JID"),
        ("announce", TEXT, &[" ", ""], "is empty"),
        ("announce", TEXT, &[long.as_str()], "has 4098 bytes; the maximum is 4096"),
        ("announce", TEXT, &["\u{1b}"], "contains U+001B"),
        ("announce", FOR_ALL, &["yes"], "must be 0, 1, false or true"),
    ] {
        let text = submit(name, var, values, true).unwrap_err().text.unwrap();
        assert!(text.contains(fault), "{text}");
    }
}
