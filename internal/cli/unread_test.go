//go:build integration

package cli

import (
	"cmp"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// Goal: a destructive command ignores no part of its command line. Method: walk the tree of commands, so that a
// new one cannot be missed, and run each against a server that records its requests.

// runRecorded runs a command line, and returns the requests that it has sent.
func runRecorded(t *testing.T, line []string) (outcome, string) {
	t.Helper()
	var mutex sync.Mutex
	var requests string
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		mutex.Lock()
		defer mutex.Unlock()
		requests += fmt.Sprintf("%s %s %s\n", r.Method, r.RequestURI, body)
		w.Header().Set("Content-Type", "application/json")
		_, _ = io.WriteString(w, "{}")
	}))
	result := runAt(t, strings.TrimPrefix(server.URL, "http://"), "", line...)
	server.Close()
	return result, requests
}

// destructiveCommands returns the commands that are not harmless, with their words.
func destructiveCommands(t *testing.T) map[*cobra.Command][]string {
	t.Helper()
	root := (&commands{process: Process{Getenv: func(string) string { return "" }}}).root()
	prepareFlags(root)
	found := map[*cobra.Command][]string{}
	for queue := slices.Clone(root.Commands()); len(queue) > 0; queue = queue[1:] {
		cmd := queue[0]
		queue = append(queue, cmd.Commands()...)
		if cmd.Runnable() && !cmd.DisableFlagParsing && !isHarmless(cmd) {
			found[cmd] = strings.Fields(cmd.CommandPath())[1:]
		}
	}
	if len(found) < 60 {
		t.Fatalf("found only %d commands", len(found))
	}
	return found
}

// twoValues returns two valid values of a flag.
func twoValues(f *pflag.Flag) (first, second string) {
	switch kind := f.Value.Type(); {
	case kind == "bool":
		return "true", "false"
	case kind == "duration", strings.Contains(f.Usage, "`time`"):
		return "1h", "2h"
	case f.Name == "status":
		return "failed", "completed"
	case f.Name == "completed-children":
		return "keep", "repeat"
	}
	return "1", "2"
}

// requiredArguments returns as many arguments as a command needs.
func requiredArguments(cmd *cobra.Command) (arguments []string) {
	for cmd.ValidateArgs(arguments) != nil && len(arguments) < 5 {
		arguments = append(arguments, "1")
	}
	return arguments
}

func TestDestructiveCommandRefusesSurplusArgumentsAndRepeatedFlags(t *testing.T) {
	t.Chdir(t.TempDir())
	for cmd, words := range destructiveCommands(t) {
		refused := func(want string, rest ...string) {
			line := slices.Concat(words, rest)
			if got, requests := runRecorded(t, line); got.code != 2 || requests != "" || !strings.Contains(got.stderr, want) {
				t.Errorf("%v: got %+v after %q, want the code 2, %q and no request", line, got, requests, want)
			}
		}
		refused("", strings.Fields("1 2 3 4 5 6 7")...)
		cmd.LocalFlags().VisitAll(func(f *pflag.Flag) {
			if strings.HasSuffix(f.Value.Type(), "Array") { // all values apply
				return
			}
			first, second := twoValues(f)
			refused("--"+f.Name+" is given twice", append(requiredArguments(cmd), "--"+f.Name+"="+first, "--"+f.Name+"="+second)...)
		})
	}
}

// validRests has the arguments and flags of the commands that need more than requiredArguments.
var validRests = map[string][]string{
	"bulk dead-letters":    {"discard --find=x"},
	"bulk parked":          {"resume --find=x"},
	"bulk waiting":         {"end --find=x"},
	"bulk workflows":       {"erase --yes --find=x", "restart --yes --find=x", "cancel --find=x", "retry --find=x"},
	"erase":                {"a b --yes"},
	"feed delete":          {"a b --yes"},
	"feed endpoint pause":  {"a b"},
	"feed endpoint resume": {"a b"},
	"feed endpoint set":    {"a b --url=http://x --unsigned"},
	"queues set":           {"a --concurrency=5"},
	"schedules backfill":   {"a b --from=5h --yes"},
	"schedules put":        {"a b --every=5h"},
	"service limit":        {"a --concurrency=5"},
	"sink seek":            {"a --to=x"},
	"sink set":             {"a --from=x --to=y"},
	"source discard":       {"a 1"},
	"source redeliver":     {"a 1"},
	"source seek":          {"a --to=x"},
	"source set":           {"a --from=x --to=y"},
	"topic delete":         {"a --yes"},
	"topic erase":          {"a --subject=x --yes"},
	"topic set":            {"a --max-age=5h"},
	"topic subscribe":      {"a b --url=http://x", "a b --kind=k --handler=h"},
	"view set":             {"a --of=kar-actor --group=id"},
	"workflow accept":      {"a b"},
	"workflow restart":     {"a b --yes"},
}

func TestEachFlagOfADestructiveCommandAppliesOrIsRefused(t *testing.T) {
	t.Chdir(t.TempDir())
	withoutRequests := []string{"backup", "restore", "key", "token", "log", "repartition", "cluster import", "cluster export", "cluster files relocate", "cluster mark-moved", "cluster mark-restored"} // they use files or a database
	confirmations := []string{"yes", "create"}
	for cmd, words := range destructiveCommands(t) {
		path := strings.Join(words, " ")
		if !cmd.HasAvailableLocalFlags() || slices.Contains(withoutRequests, path) || slices.Contains(withoutRequests, words[0]) {
			continue
		}
		rests := validRests[path]
		if rests == nil {
			rests = []string{strings.Join(requiredArguments(cmd), " ")}
		}
		for _, rest := range rests {
			line := slices.Concat(words, strings.Fields(rest))
			got, plain := runRecorded(t, line)
			if plain == "" {
				t.Errorf("%v sends nothing: add it to validRests; got %+v", line, got)
			}
			cmd.LocalFlags().VisitAll(func(f *pflag.Flag) {
				if slices.Contains(confirmations, f.Name) || strings.Contains(rest, "--"+f.Name) {
					return
				}
				first, _ := twoValues(f)
				if _, requests := runRecorded(t, append(slices.Clone(line), "--"+f.Name+"="+first)); requests == plain {
					t.Errorf("%v: --%s=%s has no effect on %q", line, f.Name, first, plain)
				}
			})
		}
	}
}

func TestRepeatedFlagThatScriptsMayOverrideGetsAWarning(t *testing.T) {
	for line, want := range map[string]string{
		"timers --kind a --kind b":             "warning: --kind is given more than once",
		"delete a b --timeout 1h --timeout 2h": "warning: --timeout is given more than once",
		"erase a b --yes --yes":                "",
		"call a b c --header a=1 --header b=2": "",
	} {
		got, requests := runRecorded(t, strings.Fields(line))
		if requests == "" || strings.Contains(got.stderr, cmp.Or(want, "warning")) != (want != "") {
			t.Errorf("%s: got %+v after %q, want a request and %q", line, got, requests, want)
		}
	}
}

func TestLocalCommandWarnsThatItIgnoresTheServer(t *testing.T) {
	t.Chdir(t.TempDir())
	if got, _ := runRecorded(t, strings.Fields("token remove ada --tokens file --server 127.0.0.1:1")); !strings.Contains(got.stderr, "warning: --server has no effect") {
		t.Errorf("got %+v, want a warning", got)
	}
}

func TestEmptyTopicDoesNotTurnASkipIntoThatOfASink(t *testing.T) {
	if got, requests := runRecorded(t, strings.Fields("sink skip a --topic=")); got.code != 2 || requests != "" {
		t.Errorf("got %+v after %q, want a refusal", got, requests)
	}
}
