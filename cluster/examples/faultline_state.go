// Reports a Raft server's state to faultline. Copy this file into your program, and change the package's name to yours.
package main

import (
	"encoding/json"
	"fmt"
	"os"
	"path"
	"reflect"
	"regexp"
	"runtime"
	"strings"
	"sync"
	"time"
)

// Each of these is optional.
type faultlineOptions struct {
	Roles    []string    // the names of the roles 0, 1 and so on, if the role is a number
	Log      interface{} // a slice of terms, or of structs with a Term, without any placeholder at index 0
	First    int         // the index of Log[0], if that is not 1
	Commit   interface{} // the commit index
	Instance interface{} // a pointer to the node, if one process runs all nodes; only changes are then printed
	Killed   bool        // whether the test has killed this instance
	Test     string      // a name for the cluster, if tests run in parallel or one test has several clusters
}

// Call this after loading the state and after each change, while you hold the state's lock.
func faultlineState(selfID, role, term, votedFor interface{}, options ...faultlineOptions) {
	option := append(options, faultlineOptions{})[0]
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
	for number, name := range option.Roles {
		if fields["role"] == fmt.Sprint(number) {
			fields["role"] = name
		}
	}
	if option.Commit != nil {
		fields["commit"] = option.Commit
	}
	if option.Test != "" {
		fields["faultline_test"] = option.Test
	}
	if option.Killed {
		fields["faultline_killed"] = true
	}
	last, prefix := &faultlineReport{id: time.Now().UnixNano()}, ""
	if option.Instance != nil {
		stored, _ := faultlineReports.LoadOrStore(option.Instance, last)
		last = stored.(*faultlineReport)
	}
	if option.Log != nil {
		last.addLogChange(fields, reflect.ValueOf(option.Log), option.First)
	}
	if option.Instance != nil {
		change := fields["log"]
		delete(fields, "log")
		if change == nil && reflect.DeepEqual(fields, last.fields) {
			return
		}
		last.fields = fields
		fields = map[string]interface{}{"faultline_instance": last.id, "faultline_source": faultlineSource()}
		for name, value := range last.fields {
			fields[name] = value
		}
		if change != nil {
			fields["log"] = change
		}
		prefix = time.Now().Format("15:04:05.000000 ")
	}
	line, err := json.Marshal(fields)
	if err != nil {
		line = []byte(err.Error())
	}
	fmt.Fprintf(os.Stderr, "%sfaultline-state %s\n", prefix, line)
}

// What an instance has reported so far.
type faultlineReport struct {
	id      int64
	fields  map[string]interface{}
	first   int
	entries []interface{}
}

var faultlineReports sync.Map

func (last *faultlineReport) addLogChange(fields map[string]interface{}, log reflect.Value, first int) {
	if first < 1 {
		first = 1
	}
	kept := []interface{}{}
	if dropped := first - last.first; dropped >= 0 && dropped <= len(last.entries) {
		kept = last.entries[dropped:]
	}
	same := 0
	for same < len(kept) && same < log.Len() && reflect.DeepEqual(kept[same], log.Index(same).Interface()) {
		same++
	}
	if first == last.first && same == len(kept) && same == log.Len() {
		return
	}
	last.first, last.entries = first, kept[:same]
	for i := same; i < log.Len(); i++ {
		last.entries = append(last.entries, log.Index(i).Interface())
	}
	fields["log"] = map[string]interface{}{"first": first, "from": first + same, "entries": last.entries[same:]}
}

var faultlineWrapper = regexp.MustCompile(`(?i)^(runtime|sync)\.|\.(report|unlock|deferwrap)[^.]*$`)

// Returns the place in your code that has changed the state, such as "RequestVote, raft.go:212".
func faultlineSource() string {
	for depth := 2; ; depth++ {
		caller, file, line, ok := runtime.Caller(depth)
		if !ok {
			return ""
		}
		if name := runtime.FuncForPC(caller).Name(); !faultlineWrapper.MatchString(name) {
			name = strings.TrimPrefix(path.Ext(strings.Split(name, ".func")[0]), ".")
			return fmt.Sprintf("%s, %s:%d", name, path.Base(file), line)
		}
	}
}
