//! A minimal WebDriver client for headless Chromium. Each test starts its own `chromedriver`, and every wait
//! has a timeout.

use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use serde_json::{Value, json};
use simnet::test_kit::{Program, TIMEOUT};
use std::os::unix::process::CommandExt;
use std::path::Path;
use std::process::{Command, Stdio};

/// The timeout of one WebDriver command, in seconds.
const COMMAND_TIMEOUT_SECONDS: u64 = 2 * TIMEOUT.as_secs();
/// The timeout of one script or page load, in milliseconds.
const SCRIPT_TIMEOUT_MS: u64 = 1_000 * TIMEOUT.as_secs();

/// A script that runs before the page's own, and collects errors, policy violations and alerts.
const ERROR_COLLECTOR: &str = "
    window.__errors = [];
    addEventListener('error', (event) => __errors.push(`error: ${event.message}`));
    addEventListener('unhandledrejection', (event) => __errors.push(`rejection: ${event.reason}`));
    addEventListener('securitypolicyviolation', (event) => __errors.push(`policy: ${event.violatedDirective} ${event.blockedURI}`));
    window.alert = () => __errors.push('alert');";

/// The WebDriver codes of special keys.
pub mod key {
    pub const ENTER: &str = "\u{e007}";
    pub const ESCAPE: &str = "\u{e00c}";
    pub const END: &str = "\u{e010}";
    pub const HOME: &str = "\u{e011}";
    pub const LEFT: &str = "\u{e012}";
    pub const UP: &str = "\u{e013}";
    pub const RIGHT: &str = "\u{e014}";
    pub const DOWN: &str = "\u{e015}";
}

/// A browser with one window. Dropping it terminates the browser.
pub struct Browser {
    driver: Program,
    url: String,
    /// The directory for the browser's profile and downloads.
    directory: tempfile::TempDir,
}

impl Browser {
    /// Starts `chromedriver` and a headless Chromium.
    pub fn start() -> Self {
        let directory = tempfile::tempdir().expect("could not create a temporary directory");
        // Use a new process group, so that the browser can be killed even if `chromedriver` does not stop it.
        let driver = Program::start(Command::new("chromedriver").arg("--port=0").process_group(0));
        let started = driver.stdout.wait_for(" started successfully on port ");
        let port = started.trim_end_matches('.').rsplit(' ').next().expect("the port comes last");
        let mut browser = Browser { driver, url: format!("http://127.0.0.1:{port}"), directory };
        let arguments = [
            "--headless",
            "--no-sandbox",
            "--disable-gpu",
            "--disable-quic",
            "--no-first-run",
            "--disable-background-networking",
            "--disable-component-update",
            "--disable-sync",
            "--window-size=1400,900",
            &format!("--user-data-dir={}", browser.directory.path().join("profile").display()),
        ];
        let capabilities = json!({ "capabilities": { "alwaysMatch": {
            "goog:loggingPrefs": { "browser": "ALL", "performance": "ALL" },
            "goog:chromeOptions": {
                "args": arguments,
                "prefs": { "download.default_directory": browser.directory.path().join("downloads") },
            },
            "timeouts": { "script": SCRIPT_TIMEOUT_MS, "pageLoad": SCRIPT_TIMEOUT_MS, "implicit": 0 },
        } } });
        let session = browser.command("POST", "/session", &capabilities);
        let id = session["sessionId"].as_str().expect("a session has an id").to_owned();
        browser.url = format!("{}/session/{id}", browser.url);
        browser.devtools("Page.addScriptToEvaluateOnNewDocument", json!({ "source": ERROR_COLLECTOR }));
        browser
    }

    /// Opens an HTML file, and waits until its script has set `data-ready`.
    pub fn open(&self, page: &Path) {
        self.load(&format!("file://{}", page.display()));
        self.wait("document.documentElement.dataset.ready === 'true'");
        self.frames(2);
    }

    /// Loads a URL from scratch.
    pub fn load(&self, url: &str) {
        // Navigating to a URL that differs only in its fragment would not reload the page.
        self.command("POST", "/url", &json!({ "url": "about:blank" }));
        self.command("POST", "/url", &json!({ "url": url }));
    }

    /// Runs a script in the page, and returns its result.
    pub fn script(&self, script: &str) -> Value {
        self.command("POST", "/execute/sync", &json!({ "script": script, "args": [] }))
    }

    /// Evaluates a JavaScript expression in the page.
    pub fn value(&self, expression: &str) -> Value {
        self.script(&format!("return {expression};"))
    }

    /// Evaluates a JavaScript expression in the page, and returns the result as a string.
    pub fn text(&self, expression: &str) -> String {
        match self.value(expression) {
            Value::String(text) => text,
            other => other.to_string(),
        }
    }

    /// Waits until an expression is true, checking once per frame. Panics after 1,200 frames.
    pub fn wait(&self, expression: &str) {
        let script = format!(
            "const done = arguments[0]; let left = 1200;
             const look = () => {{ let holds = false; try {{ holds = {expression}; }} catch {{}}
               if (holds || left-- === 0) done(Boolean(holds)); else requestAnimationFrame(look); }};
             look();"
        );
        let satisfied = self.command("POST", "/execute/async", &json!({ "script": script, "args": [] }));
        assert_eq!(
            satisfied,
            true,
            "timed out waiting for {expression}; page errors so far: {}",
            self.value("window.__errors")
        );
    }

    /// Runs an asynchronous script, and returns the value that it passes to its last argument, a callback.
    pub fn async_script(&self, script: &str, arguments: Value) -> Value {
        self.command("POST", "/execute/async", &json!({ "script": script, "args": arguments }))
    }

    /// Returns the current DOM as HTML.
    pub fn source(&self) -> String {
        self.command("GET", "/source", &Value::Null).as_str().unwrap_or_default().to_owned()
    }

    /// Waits for this number of animation frames.
    pub fn frames(&self, frames: u32) {
        let script = "const [left, done] = arguments;
            const next = (left) => left === 0 ? done(true) : requestAnimationFrame(() => next(left - 1)); next(left);";
        self.command("POST", "/execute/async", &json!({ "script": script, "args": [frames] }));
    }

    /// Presses keys in sequence on the focused element.
    pub fn press(&self, keys: &[&str]) {
        let actions: Vec<Value> = keys
            .iter()
            .flat_map(|key| {
                [json!({ "type": "keyDown", "value": key }), json!({ "type": "keyUp", "value": key })]
            })
            .collect();
        let actions = json!({ "actions": [{ "type": "key", "id": "keyboard", "actions": actions }] });
        self.command("POST", "/actions", &actions);
        self.frames(2);
    }

    /// Clicks the center of the first element that matches a CSS selector.
    pub fn click(&self, selector: &str) {
        let found = self.command("POST", "/element", &json!({ "using": "css selector", "value": selector }));
        let id = found.as_object().and_then(|map| map.values().next()).and_then(Value::as_str);
        let id = id.unwrap_or_else(|| panic!("no element {selector}: {found}"));
        self.command("POST", &format!("/element/{id}/click"), &json!({}));
        self.frames(2);
    }

    /// Clicks at viewport coordinates.
    pub fn click_at(&self, x: i64, y: i64) {
        let actions = json!({ "actions": [{ "type": "pointer", "id": "mouse", "parameters": { "pointerType": "mouse" }, "actions": [
            { "type": "pointerMove", "duration": 0, "x": x, "y": y },
            { "type": "pointerDown", "button": 0 },
            { "type": "pointerUp", "button": 0 },
        ] }] });
        self.command("POST", "/actions", &actions);
        self.frames(2);
    }

    /// Replaces the content of the search field by typing `text`.
    pub fn search(&self, text: &str) {
        self.script("document.getElementById('search').focus(); document.getElementById('search').select();");
        self.press(&["\u{e017}"]);
        let characters: Vec<String> = text.chars().map(String::from).collect();
        self.press(&characters.iter().map(String::as_str).collect::<Vec<_>>());
    }

    /// Sends a Chrome DevTools Protocol command, for features that WebDriver lacks.
    pub fn devtools(&self, command: &str, parameters: Value) -> Value {
        self.command("POST", "/goog/cdp/execute", &json!({ "cmd": command, "params": parameters }))
    }

    /// Emulates the system's color scheme: `dark` or `light`.
    pub fn set_color_scheme(&self, scheme: &str) {
        let feature = json!({ "name": "prefers-color-scheme", "value": scheme });
        self.devtools("Emulation.setEmulatedMedia", json!({ "features": [feature] }));
    }

    /// Sets the viewport size, in pixels.
    pub fn resize(&self, width: u32, height: u32) {
        let size = json!({ "width": width, "height": height, "deviceScaleFactor": 1, "mobile": false });
        self.devtools("Emulation.setDeviceMetricsOverride", size);
        self.frames(3);
    }

    /// Saves a screenshot in the directory `PAGE_SCREENSHOTS`, if that variable is set.
    pub fn screenshot(&self, name: &str) {
        self.frames(3);
        self.screenshot_now(name);
    }

    /// Saves a screenshot like [`Browser::screenshot`], but without first waiting for animation frames, which
    /// is impossible with JavaScript disabled.
    pub fn screenshot_now(&self, name: &str) {
        let shot = self.command("GET", "/screenshot", &Value::Null);
        self.save_artifact(&format!("{name}.png"), shot.as_str().expect("the screenshot is a base64 string"));
    }

    /// Decodes base64 data, and saves it in the directory `PAGE_SCREENSHOTS`, if that variable is set.
    pub fn save_artifact(&self, name: &str, base64: &str) {
        let Some(directory) = std::env::var_os("PAGE_SCREENSHOTS") else { return };
        let file = BASE64_STANDARD.decode(base64).expect("the data is valid base64");
        std::fs::create_dir_all(&directory).expect("could not create the screenshot directory");
        std::fs::write(Path::new(&directory).join(name), file).expect("could not write the file");
    }

    /// Returns the new entries of the `browser` or `performance` log since the last call.
    pub fn log(&self, kind: &str) -> Vec<String> {
        let entries = self.command("POST", "/se/log", &json!({ "type": kind }));
        let entries = entries.as_array().cloned().unwrap_or_default();
        entries.iter().map(|entry| entry["message"].as_str().unwrap_or_default().to_owned()).collect()
    }

    /// Returns the URLs requested since the last call, other than `about:blank`.
    pub fn requests(&self) -> Vec<String> {
        let messages = self.log("performance");
        let events = messages.iter().filter_map(|message| serde_json::from_str::<Value>(message).ok());
        let sent = events.filter(|event| event["message"]["method"] == "Network.requestWillBeSent");
        let urls = sent.map(|event| {
            event["message"]["params"]["request"]["url"].as_str().unwrap_or_default().to_owned()
        });
        urls.filter(|url| url != "about:blank").collect()
    }

    /// Panics if the page had an error, a rejected promise or a policy violation, or wrote to the console.
    pub fn assert_no_errors(&self) {
        assert_eq!(self.value("window.__errors"), json!([]), "the page had errors");
        assert_eq!(self.log("browser"), Vec::<String>::new(), "the page wrote to the console");
    }

    /// Waits for a downloaded text file, and returns its content.
    pub fn downloaded(&self) -> String {
        let directory = self.directory.path().join("downloads");
        for _ in 0..300 {
            let files = std::fs::read_dir(&directory).into_iter().flatten().flatten();
            let whole =
                files.map(|file| file.path()).find(|path| path.extension().is_some_and(|end| end == "txt"));
            if let Some(text) =
                whole.and_then(|path| std::fs::read_to_string(path).ok()).filter(|text| !text.is_empty())
            {
                return text;
            }
            self.frames(1);
        }
        panic!("nothing was downloaded to {}", directory.display());
    }

    fn command(&self, method: &str, path: &str, body: &Value) -> Value {
        let url = format!("{}{path}", self.url);
        let request = match method {
            "GET" => minreq::get(url),
            "DELETE" => minreq::delete(url),
            _ => {
                minreq::post(url).with_header("Content-Type", "application/json").with_body(body.to_string())
            }
        };
        let response = request.with_timeout(COMMAND_TIMEOUT_SECONDS).send();
        let response = response.unwrap_or_else(|error| panic!("{method} {path}: {error}"));
        let mut json: Value = serde_json::from_slice(response.as_bytes())
            .unwrap_or_else(|error| panic!("{method} {path} returned invalid JSON: {error}"));
        assert_eq!(response.status_code, 200, "{method} {path} {body}: {}", json["value"]["message"]);
        json["value"].take()
    }
}

impl Drop for Browser {
    fn drop(&mut self) {
        // Deleting the session stops the browser. Then kill whatever remains in `chromedriver`'s process
        // group.
        let _ = minreq::delete(self.url.as_str()).with_timeout(10).send();
        let group = format!("-{}", self.driver.child.id());
        let _ = Command::new("kill").args(["-KILL", "--", &group]).stderr(Stdio::null()).status();
    }
}
