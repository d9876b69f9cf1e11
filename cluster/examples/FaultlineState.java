/** Reports a Raft server's state to faultline. Paste the methods into your class, or copy this file into its package. */
public final class FaultlineState {
    /** Call this after loading the state and after each change, while you hold the state's lock. */
    public static void faultlineState(Object selfId, Object role, Number term, Object votedFor) {
        faultlineState(selfId, role, term, votedFor, null, 0);
    }

    /** Also reports the terms of the log's entries, without any placeholder at index 0, and the commit index. */
    public static void faultlineState(
            Object selfId, Object role, Number term, Object votedFor, java.util.List<? extends Number> log, long commit) {
        String[] names = {"faultline_id", "role", "voted_for"};
        Object[] values = {selfId, role, votedFor};
        StringBuilder line = new StringBuilder("faultline-state {\"term\": ").append(term);
        for (int i = 0; i < names.length; i++) {
            String text = String.valueOf(values[i]).replaceAll("[\"\\\\\\p{Cntrl}]", " ");
            line.append(", \"").append(names[i]).append("\": \"").append(text).append('"');
        }
        if (log != null) {
            line.append(", \"log\": ").append(new java.util.ArrayList<>(log)).append(", \"commit\": ").append(commit);
        }
        System.err.print(line.append("}\n"));
    }
}
