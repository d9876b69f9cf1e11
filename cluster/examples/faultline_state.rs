// Reports a Raft server's state to faultline. Paste the function into your program, or add this file as a module.

/// Call this after loading the state and after each change, while you hold the state's lock.
pub fn faultline_state(
    self_id: impl std::fmt::Debug,
    role: impl std::fmt::Debug,
    term: impl std::fmt::Display,
    voted_for: impl std::fmt::Debug,
) {
    let line = format!(
        "faultline-state {{\"faultline_id\": {:?}, \"role\": {:?}, \"term\": {}, \"voted_for\": {:?}}}\n",
        format!("{:?}", self_id),
        format!("{:?}", role),
        term,
        format!("{:?}", voted_for),
    );
    eprint!("{}", line); // stderr has no buffer, so formatting here would write the line in pieces
}
