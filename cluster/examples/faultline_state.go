// Reports a Raft server's state to faultline. Paste the function into your program, or copy this file into its package.
package main

import (
	"encoding/json"
	"fmt"
	"os"
	"reflect"
)

// Call this after loading the state and after each change, while you hold the state's lock.
// The role must be a string, or have a String method.
func faultlineState(selfID, role, term, votedFor interface{}) {
	fields := map[string]interface{}{"term": term}
	for name, value := range map[string]interface{}{"faultline_id": selfID, "role": role, "voted_for": votedFor} {
		if target := reflect.Indirect(reflect.ValueOf(value)); !target.IsValid() {
			fields[name] = nil
		} else if named, ok := value.(fmt.Stringer); ok {
			fields[name] = named.String()
		} else if target.Kind() == reflect.Slice {
			fields[name] = fmt.Sprintf("%s", target)
		} else {
			fields[name] = fmt.Sprint(target)
		}
	}
	line, _ := json.Marshal(fields)
	fmt.Fprintf(os.Stderr, "faultline-state %s\n", line)
}
