//! Uses a tab as a person does: with a mouse and a keyboard, and only by what is on the screen.

use std::path::Path;

use serde_json::{Value, json};

use crate::chromium::Chromium;

/// Each tab runs it.
pub const SIGHT: &str = include_str!("screen.js");

/// What [`Chromium::press`] looks among.
const CONTROLS: &str = "a, button, summary, input[type=submit], input[type=checkbox]";

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Screen {
    Desktop,
    Phone,
}

/// Makes two tests of each function that takes a [`Screen`].
macro_rules! on_both_screens {
    ($($test:ident),* $(,)?) => {$(
        mod $test {
            #[test]
            fn at_1280_px() {
                super::$test($crate::screen::Screen::Desktop);
            }

            #[test]
            fn at_390_px() {
                super::$test($crate::screen::Screen::Phone);
            }
        }
    )*};
}

pub(crate) use on_both_screens;

impl Chromium {
    pub fn resize(&mut self, screen: Screen) {
        let is_phone = screen == Screen::Phone;
        let width = if is_phone { 390 } else { 1280 };
        let window = json!({ "width": width, "height": 800, "deviceScaleFactor": 1, "mobile": is_phone });
        self.call("Emulation.setDeviceMetricsOverride", window);

        // Several people use their tabs at once.
        self.call("Emulation.setFocusEmulationEnabled", json!({ "enabled": true }));
    }

    /// Moves the mouse onto an element that has this text, once that stands still and nothing covers it.
    #[track_caller]
    pub fn hover(&mut self, selector: &str, text: &str) -> Value {
        let locate = format!("sight.pointAt({}, {})", json!(selector), json!(text));
        loop {
            self.until(&format!("window.point = {locate}"));
            let point = self.eval("window.point");
            self.mouse("mouseMoved", &point);

            self.resolve("new Promise((done) => requestAnimationFrame(() => requestAnimationFrame(done)))");
            if self.eval(&locate) == point {
                return point;
            }
        }
    }

    #[track_caller]
    pub fn click(&mut self, selector: &str, text: &str) {
        let point = self.hover(selector, text);
        self.mouse("mousePressed", &point);
        self.mouse("mouseReleased", &point);
    }

    /// Clicks a button, a link or a checkbox.
    #[track_caller]
    pub fn press(&mut self, label: &str) {
        self.click(CONTROLS, label);
    }

    /// Replaces the text of a field.
    #[track_caller]
    pub fn fill(&mut self, label: &str, text: &str) {
        self.click("input, textarea", label);
        self.type_over(text);
    }

    pub fn type_over(&mut self, text: &str) {
        self.call("Input.dispatchKeyEvent", json!({ "type": "keyDown", "commands": ["selectAll", "deleteBackward"] }));
        self.type_text(text);
    }

    /// Types into whatever has the focus. A line feed is the key Enter, and `\x1b` is Escape.
    pub fn type_text(&mut self, text: &str) {
        for character in text.chars() {
            let mut event = match character {
                '\n' => json!({ "key": "Enter", "windowsVirtualKeyCode": 13, "text": "\r" }),
                '\x1b' => json!({ "key": "Escape", "windowsVirtualKeyCode": 27 }),
                _ => json!({ "key": character, "text": character }),
            };

            for kind in ["keyDown", "keyUp"] {
                event["type"] = json!(kind);
                self.call("Input.dispatchKeyEvent", event.clone());
            }
        }
    }

    /// Chooses an entry of a list by typing its start.
    #[track_caller]
    pub fn choose(&mut self, label: &str, entry: &str) {
        // The list that a click opens is no part of the page, so this goes by the keyboard.
        let point = self.hover("select", label);
        self.eval(&format!("document.elementFromPoint({}, {}).focus()", point["x"], point["y"]));
        self.type_text(entry);
    }

    /// Answers the dialog in which a person picks a file.
    #[track_caller]
    pub fn pick_file(&mut self, selector: &str, file: &Path) {
        let expression = format!("document.querySelector({selector:?})");
        self.until(&expression);

        let found = self.call("Runtime.evaluate", json!({ "expression": expression }));
        self.call("DOM.setFileInputFiles", json!({ "objectId": found["result"]["objectId"], "files": [file] }));
    }

    /// Turns the mouse wheel over an element. A negative distance goes up.
    #[track_caller]
    pub fn scroll(&mut self, selector: &str, pixels: i32) {
        let point = self.hover(selector, "");
        let wheel = json!({ "type": "mouseWheel", "x": point["x"], "y": point["y"], "deltaX": 0, "deltaY": pixels });
        self.call("Input.dispatchMouseEvent", wheel);
    }

    /// Waits until the screen shows a text.
    #[track_caller]
    pub fn sees(&mut self, text: &str) {
        self.sees_in("body", text);
    }

    #[track_caller]
    pub fn sees_in(&mut self, selector: &str, text: &str) {
        self.until(&format!("sight.text({selector:?}).includes({})", json!(text)));
    }

    /// Scrolls to a text that may be further down.
    #[track_caller]
    pub fn finds(&mut self, selector: &str, text: &str) {
        self.hover(selector, text);
    }

    pub fn text_of(&mut self, selector: &str) -> String {
        self.eval(&format!("sight.text({selector:?})")).as_str().unwrap().to_owned()
    }

    fn mouse(&mut self, kind: &str, point: &Value) {
        let button = if kind == "mouseMoved" { "none" } else { "left" };
        let event = json!({ "type": kind, "x": point["x"], "y": point["y"], "button": button, "clickCount": 1 });
        self.call("Input.dispatchMouseEvent", event);
    }
}
