// A grow-only counter with a reader thread, a timer thread and a durable total. Its argument plants a bug.
use std::collections::HashMap;
use std::fs::{self, File};
use std::io::{self, BufRead, Write};
use std::sync::mpsc;
use std::time::Duration;
use std::{env, thread};

fn field<'a>(line: &'a str, name: &str) -> &'a str {
    let rest = line.split(&format!("\"{}\":", name)).nth(1).unwrap_or("");
    rest.split([',', '}']).next().unwrap().trim_matches('"')
}

fn send(src: &str, dest: &str, body: String) {
    println!(r#"{{"src":"{src}","dest":"{dest}","body":{{{body}}}}}"#);
}

fn reply(line: &str, fields: &str) {
    let (kind, id) = (field(line, "type"), field(line, "msg_id"));
    let body = format!(r#""type":"{kind}_ok","in_reply_to":{id}{fields}"#);
    send(field(line, "dest"), field(line, "src"), body);
}

fn main() -> io::Result<()> {
    let bug = env::args().nth(1).unwrap_or_default();
    let name = env::var("FAULTLINE_NODE").unwrap();
    env::set_current_dir(env::var("FAULTLINE_DATA").unwrap())?;
    let mut log = File::options().create(true).append(true).open("log")?;
    File::open(".")?.sync_all()?;
    let mut totals = HashMap::from([(name.clone(), fs::read("log")?.len())]);

    let (lines, events) = mpsc::channel();
    let ticks = lines.clone();
    thread::spawn(move || {
        io::stdin()
            .lock()
            .lines()
            .try_for_each(|line| lines.send(line.unwrap()))
    });
    thread::spawn(move || loop {
        thread::sleep(Duration::from_millis(200));
        ticks.send(String::new()).unwrap();
    });
    for line in events {
        match field(&line, "type") {
            "add" => {
                let delta: usize = field(&line, "delta").parse().unwrap();
                log.write_all(&vec![b'+'; delta])?;
                if bug != "no-sync" {
                    log.sync_data()?;
                }
                *totals.get_mut(&name).unwrap() += delta;
                reply(&line, "");
            }
            "update" => {
                let total = field(&line, "total").parse().unwrap();
                let known = totals.entry(field(&line, "src").to_string()).or_default();
                *known = usize::max(*known, total);
            }
            "read" => {
                let mut spins = 0u64;
                while bug == "spin" {
                    spins = std::hint::black_box(spins + 1);
                }
                assert!(bug != "panic", "planted");
                let value: usize = totals.values().sum();
                reply(&line, &format!(r#","value":{value}"#));
            }
            "init" => reply(&line, ""),
            _ => {
                let body = format!(r#""type":"update","total":{}"#, totals[&name]);
                send(&name, if name == "n0" { "n1" } else { "n0" }, body);
                if bug == "two-leaders" {
                    eprintln!(r#"faultline-state {{"role":"leader","term":1}}"#);
                }
            }
        }
    }
    Ok(())
}
