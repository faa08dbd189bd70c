package vet

import (
	"go/types"
	"path"
	"strings"
)

// entry assigns a rule to names of a package. The names are patterns for functions and for
// Type.Method; a pattern that begins with "!" excludes names.
type entry struct {
	rule  *rule
	names string
}

// functions holds the rules for functions of the standard library and of Holdfast, by
// import path. The first matching entry counts.
var functions = map[string][]entry{
	"context":      {{deadline, "WithTimeout WithTimeoutCause WithDeadline WithDeadlineCause"}, {goroutine, "AfterFunc"}},
	"crypto/rand":  {{random, "*"}},
	"crypto/tls":   {{network, "Dial* Listen Dialer.* Conn.Read Conn.Write Conn.Handshake*"}, {outside, "LoadX509KeyPair"}},
	"database/sql": {{network, "DB.* Tx.* Conn.* Stmt.* Row.* Rows.*"}, {outside, "Open OpenDB"}},
	"fmt":          {{output, "Print Printf Println"}, {outside, "Scan Scanf Scanln"}},
	"hash/maphash": {{random, "MakeSeed Hash.Seed"}},
	"io/ioutil":    {{outside, "ReadFile WriteFile ReadDir TempFile TempDir"}},
	"log":          {{exit, "Fatal*"}, {output, "Print* Output"}},
	"log/slog":     {{output, "Debug* Info* Warn* Error* Log LogAttrs"}},
	"math/rand":    {{random, "* !New* !Rand.* !Zipf.* !Source*"}},
	"math/rand/v2": {{random, "* !New* !Rand.* !Zipf.* !Source* !PCG.* !ChaCha8.*"}},
	"net": {{network, "Dial* Listen* Lookup* Resolve* Interface* File* Dialer.* ListenConfig.* Listen*.* Resolver.* " +
		"*Listener.Accept* *Conn.Read* *Conn.Write* !Dialer.SetMultipathTCP !ListenConfig.SetMultipathTCP !Interface.*"}},
	"net/http": {{network, "Get Head Post PostForm ListenAndServe* Serve ServeTLS Client.Do Client.Get Client.Head " +
		"Client.Post* Server.ListenAndServe* Server.Serve* Server.Shutdown Transport.RoundTrip RoundTripper.RoundTrip"}},
	"net/rpc":  {{network, "Dial* Client.Call Client.Go Accept ServeConn"}},
	"net/smtp": {{network, "Dial SendMail Client.*"}},
	"os": {{exit, "Exit"}, {outside, "* !IsExist !IsNotExist !IsPermission !IsTimeout !IsPathSeparator !Expand !New*Error " +
		"!*Error.* !File.Name !ProcessState.* !Signal.*"}},
	"os/exec":       {{outside, "LookPath Cmd.Run Cmd.Start Cmd.Wait Cmd.Output Cmd.CombinedOutput"}},
	"os/signal":     {{outside, "*"}},
	"os/user":       {{outside, "Current Lookup* User.GroupIds"}},
	"path/filepath": {{outside, "Abs EvalSymlinks Glob Walk WalkDir"}},
	"runtime":       {{exit, "Goexit"}, {outside, "NumCPU NumGoroutine GOMAXPROCS"}},
	"sync": {{wait, "WaitGroup.Wait Cond.Wait"}, {goroutine, "WaitGroup.Go"}, {once, "Once.Do"},
		{lock, "Mutex.*Lock RWMutex.*Lock Locker.Lock"}},
	"syscall": {{outside, "Exec ForkExec Getenv Getpid Kill Open Read Write"}},
	"time":    {{clock, "Now Since Until"}, {sleep, "Sleep"}, {timer, "After AfterFunc NewTicker NewTimer Tick"}},

	root: {{client, "ClientFrom Dial NewClient Client.*"},
		{clientOnly, "Queue.Status Queue.SetLimits Queue.ResetLimits Workflow.PutSchedule Workflow.DeleteSchedule Workflow.Backfill Workflow.DropTimes Progress.Get Progress.Watch"},
		{clientOnly, "Workflow.PauseSchedule Workflow.ResumeSchedule Workflow.RunSchedule Workflow.RunScheduleIfIdle Workflow.ScheduleStatus Workflow.FindRuns"},
		{clientOnly, "View.Find View.Page View.Count"},
		{clientOnly, "Stream.Follow Stream.Delete Stream.Erase"}, {activityOnly, "Stream.Open StreamWriter.*"}},
	root + "/outbox": {{network, "Outbox.Add"}},
	root + "/client": {{client, "HTTP"}},
}

// variables has the package variables whose use counts as a call.
var variables = map[string]*rule{
	"crypto/rand.Reader": random,
	"os.Args":            outside,
	"os.Stderr":          output,
	"os.Stdin":           outside,
	"os.Stdout":          output,
}

// known returns the rule of the tables for a function or a package variable.
func known(object types.Object) (*rule, bool) {
	if object.Pkg() == nil {
		return nil, false
	}
	switch o := object.(type) {
	case *types.Func:
		for _, e := range functions[o.Pkg().Path()] {
			if e.fits(nameOf(o)) {
				return e.rule, true
			}
		}
	case *types.Var:
		r, ok := variables[o.Pkg().Path()+"."+o.Name()]
		return r, ok
	}
	return nil, false
}

// fits reports whether the rule of the entry applies to a name.
func (e entry) fits(name string) (found bool) {
	for pattern := range strings.FieldsSeq(e.names) {
		excepted, exception := strings.CutPrefix(pattern, "!")
		fits, err := path.Match(excepted, name)
		switch {
		case err != nil || !fits:
		case exception:
			return false
		default:
			found = true
		}
	}
	return found
}

// nameOf returns Function or Type.Method.
func nameOf(f *types.Func) string {
	receiver := f.Signature().Recv()
	if receiver == nil {
		return f.Name()
	}
	t := types.Unalias(receiver.Type())
	if pointer, ok := t.(*types.Pointer); ok {
		t = types.Unalias(pointer.Elem())
	}
	if named, ok := t.(*types.Named); ok {
		return named.Obj().Name() + "." + f.Name()
	}
	return f.Name()
}

// shown returns the name of a function or variable with its package, as it appears
// in code.
func shown(object types.Object) string {
	name := object.Name()
	if f, ok := object.(*types.Func); ok {
		name = nameOf(f)
	}
	return object.Pkg().Name() + "." + name
}

// packageLevel reports whether a variable is declared outside of functions and
// types.
func packageLevel(v *types.Var) bool {
	return v.Pkg() != nil && v.Parent() == v.Pkg().Scope()
}
