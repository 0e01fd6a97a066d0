//! The far room's answers to queries of its archive.

use conclave_xmpp::{Element, Stanza, Timestamp, ns};

use super::{FarRoom, Line, ROOM, TO, stanza_id};

fn text_at(query: &Element, path: [(&str, &str); 2]) -> Option<String> {
    path.iter().try_fold(query, |parent, (name, namespace)| parent.child(name, namespace)).map(Element::text)
}

impl FarRoom {
    pub(super) fn give_page(&mut self, stanza: &Stanza, query: &Element) {
        let is_written = |place: &usize| self.lines[*place].written.is_some_and(|written| written <= self.now);
        let kept: Vec<usize> = (self.expired..self.lines.len()).filter(is_written).collect();
        let Some(first) = self.start_among(&kept, query) else { return self.refuse(stanza, "item-not-found") };

        let max: usize = text_at(query, [("set", ns::RSM), ("max", ns::RSM)]).unwrap().parse().unwrap();
        let end = kept.len().min(first + self.habits.page_max.unwrap_or(max));
        let page = &kept[first..end];

        for place in page {
            let result = self.result(query.attribute("queryid").unwrap(), *place);
            self.stream.push_back(self.forgery.map_or(result.clone(), |forge| forge(result)));
        }

        let last = page.last().map(|last| format!("<last>{}</last>", self.lines[*last].id)).unwrap_or_default();
        let is_complete = end == kept.len();
        let fin = format!("<fin xmlns='{}' complete='{is_complete}'><set xmlns='{}'>{last}</set></fin>", ns::MAM, ns::RSM);
        self.reply(stanza, "result", &fin);
    }

    /// `None` if the room refuses the query.
    fn start_among(&self, kept: &[usize], query: &Element) -> Option<usize> {
        if let Some(after) = text_at(query, [("set", ns::RSM), ("after", ns::RSM)]) {
            let known = kept.iter().position(|place| self.lines[*place].id == after);
            return known.map(|known| known + 1).or(self.habits.ignores_unknown_id.then_some(0));
        }

        let start = query.child("x", ns::DATA).unwrap().children().last().unwrap().child("value", ns::DATA).unwrap();
        let start = Timestamp::parse(&start.text()).unwrap().0 / 1000 * 1000;
        Some(kept.partition_point(|place| self.lines[*place].time.0 < start))
    }

    fn result(&self, query: &str, place: usize) -> String {
        let Line { id, nick, content, time, .. } = &self.lines[place];
        let (name, id) =
            if self.habits.numbers_results { (format!("row{place}"), stanza_id(id)) } else { (id.clone(), String::new()) };

        let real_jid = format!("<x xmlns='{}'><item jid='puck@far/wood'/></x>", ns::MUC_USER);
        let message =
            format!("<message xmlns='{}' from='{ROOM}/{nick}' type='groupchat'>{content}{id}{real_jid}</message>", ns::CLIENT);
        let forwarded =
            format!("<forwarded xmlns='{}'><delay xmlns='{}' stamp='{time}'/>{message}</forwarded>", ns::FORWARD, ns::DELAY);

        let result = format!("<result xmlns='{}' queryid='{query}' id='{name}'>{forwarded}</result>", ns::MAM);
        format!("<message from='{ROOM}' {TO}>{result}</message>")
    }
}
