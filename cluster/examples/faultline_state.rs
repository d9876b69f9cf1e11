// Reports a Raft server's state to faultline. Paste the functions into your program, or add this file as a module.

/// Call this after loading the state and after each change, while you hold the state's lock.
#[allow(dead_code)]
pub fn faultline_state(
    self_id: impl std::fmt::Debug,
    role: impl std::fmt::Debug,
    term: impl std::fmt::Display,
    voted_for: impl std::fmt::Debug,
) {
    faultline_state_with_log(self_id, role, term, voted_for, None);
}

/// Also reports the terms of the log's entries, without any placeholder at index 0, and the commit index.
pub fn faultline_state_with_log(
    self_id: impl std::fmt::Debug,
    role: impl std::fmt::Debug,
    term: impl std::fmt::Display,
    voted_for: impl std::fmt::Debug,
    log_and_commit: Option<(&[u64], u64)>,
) {
    let line = format!(
        "faultline-state {{\"faultline_id\": {:?}, \"role\": {:?}, \"term\": {}, \"voted_for\": {:?}{}}}\n",
        format!("{:?}", self_id),
        format!("{:?}", role),
        term,
        format!("{:?}", voted_for),
        log_and_commit.map_or(String::new(), |(log, commit)| format!(", \"log\": {:?}, \"commit\": {}", log, commit)),
    );
    eprint!("{}", line); // stderr has no buffer, so formatting here would write the line in pieces
}
