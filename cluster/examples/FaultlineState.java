/** Reports a Raft server's state to faultline. Paste the method into your class, or copy this file into its package. */
public final class FaultlineState {
    /** Call this after loading the state and after each change, while you hold the state's lock. */
    public static void faultlineState(Object selfId, Object role, Number term, Object votedFor) {
        String[] names = {"faultline_id", "role", "voted_for"};
        Object[] values = {selfId, role, votedFor};
        StringBuilder line = new StringBuilder("faultline-state {\"term\": ").append(term);
        for (int i = 0; i < names.length; i++) {
            String text = String.valueOf(values[i]).replaceAll("[\"\\\\\\p{Cntrl}]", " ");
            line.append(", \"").append(names[i]).append("\": \"").append(text).append('"');
        }
        System.err.print(line.append("}\n"));
    }
}
