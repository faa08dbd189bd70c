package archtest

import (
	"strings"
	"testing"
)

// plant is a small module that breaks a rule once, or obeys it.
type plant struct {
	name  string            // a sentence
	files map[string]string // path → text
	want  string            // in the violation; empty: there must be none
}

// one returns a module of one file.
func one(name, text string) map[string]string { return map[string]string{name: text} }

// pureCode returns a file of the engine that has a function with a body.
func pureCode(imports, body string) map[string]string {
	return one("internal/engine/x.go", "package engine\n"+imports+"\nfunc f(m map[string]int) []string {\n"+body+"\n}\n")
}

// lines returns a text of n lines.
func lines(line string, n int) string { return strings.Repeat(line+"\n", n) }

// Each rule finds planted violations and accepts valid code.
func TestEveryRuleFindsPlantedViolations(t *testing.T) {
	for _, r := range rules() {
		t.Run(r.name, func(t *testing.T) {
			plants := planted[r.name]
			broken := 0
			for _, p := range plants {
				checkPlant(t, r, p)
				if p.want != "" {
					broken++
				}
			}
			if broken == 0 || broken == len(plants) {
				t.Errorf("rule has %d plants of which %d break it, want some of both", len(plants), broken)
			}
			if len(strings.Fields(r.reason)) < 8 {
				t.Errorf("got reason %q, want at least 8 words", r.reason)
			}
		})
	}
}

// TestEveryPlantBelongsToARule finds plants that no rule checks.
func TestEveryPlantBelongsToARule(t *testing.T) {
	names := map[string]bool{}
	for _, r := range rules() {
		names[r.name] = true
	}
	for name := range planted {
		if !names[name] {
			t.Errorf("there are plants for %q, which is no rule", name)
		}
	}
}

func checkPlant(t *testing.T, r rule, p plant) {
	t.Helper()
	m, err := newModule(p.files)
	if err != nil {
		t.Fatalf("%s: %v", p.name, err)
	}
	found := r.check(m)
	switch {
	case p.want == "" && len(found) > 0:
		t.Errorf("%s: got %v, want no violation", p.name, found)
	case p.want != "" && len(found) == 0:
		t.Errorf("%s: got no violation, want one with %q", p.name, p.want)
	case p.want != "" && !strings.Contains(found[0].what, p.want):
		t.Errorf("%s: got %v, want %q", p.name, found, p.want)
	}
}

// importing returns a file that imports packages of the module.
func importing(file, pkg string, dirs ...string) map[string]string {
	text := "package " + pkg + "\n"
	for _, dir := range dirs {
		text += "import _ \"" + strings.TrimSuffix(modulePath+"/"+dir, "/") + "\"\n"
	}
	return one(file, text)
}

// planted holds the plants of each rule by its name.
var planted = map[string][]plant{
	"internal/base/textfile reads the files that people write, and standard input": {
		{"a file", one("server/x.go", "package server\nimport \"os\"\nvar read = os.ReadFile\n"), "want textfile.Read"},
		{"a certificate", one("server/x.go", "package server\nimport \"crypto/tls\"\nvar c, _ = tls.LoadX509KeyPair(a, b)\n"), "want textfile.Read"},
		{"standard input", one("server/x.go", "package server\nimport \"os\"\nvar r = bufio.NewReader(os.Stdin)\n"), "want textfile.NewReader"},
		{"standard input as text", one("server/x.go", "package server\nimport \"os\"\nvar r = textfile.NewReader(os.Stdin)\n"), ""},
		{"a directory", one("server/x.go", "package server\nimport \"os\"\nvar d, _ = os.Open(filepath.Dir(name))\n"), ""},
		{"a segment of the log", one("host/embedded/x.go", "package embedded\nimport \"os\"\nvar f, _ = os.Open(name)\n"), ""},
	},
	"output passes through internal/base/terminal": {
		{"a plain print", one("server/x.go", "package server\nimport \"fmt\"\nfunc f() { fmt.Println(key) }\n"), "want terminal.NewWriter"},
		{"a log", one("server/x.go", "package server\nimport \"os\"\nvar h = slog.NewJSONHandler(os.Stderr, nil)\n"), "want terminal.NewWriter"},
		{"an escaped log", one("server/x.go", "package server\nimport \"os\"\nvar h = slog.NewJSONHandler(terminal.NewWriter(os.Stderr), nil)\n"), ""},
	},
	"a server has one clock": {
		{"a measurement", one("server/x.go", "package server\nvar took = time.Since(began)\n"), ""},
		{"a command", one("internal/cli/x.go", "package cli\nvar now = msg.TimeOf(time.Now())\n"), ""},
		{"a stored time", one("server/x.go", "package server\nvar now = msg.TimeOf(time.Now())\n"), "want the server's"},
		{"an age", one("server/x.go", "package server\nvar age = time.Since(t.Std())\n"), "want the server's"},
		{"a deadline", one("server/x.go", "package server\nvar c, _ = context.WithDeadline(ctx, t.Std())\n"), "want the server's"},
		{"a field", one("server/x.go", "package server\nvar c = survey.Config{Now: time.Now}\n"), "want the server's"},
		{"an argument", one("server/x.go", "package server\nvar d = leader.New(time.Now)\n"), "want the server's"},
		{"a default", one("server/x.go", "package server\nimport \""+modulePath+"/internal/node\"\nvar c = node.Config{}\n"), "set Clock"},
	},
	"no time wraps around": {
		{"a sum that saturates", one("adder/x.go", "package adder\nvar due = now.Add(d)\n"), ""},
		{"a clock that begins at 1", one("adder/x.go", "package adder\nvar now = 1 + msg.Time(d)\n"), ""},
		{"a plain sum", one("adder/x.go", "package adder\nvar due = now + msg.Time(d)\n"), "use Time.Add"},
		{"a plain assignment", one("adder/x.go", "package adder\nfunc f() { due += msg.Time(d) }\n"), "use Time.Add"},
		{"a plain conversion", one("adder/x.go", "package adder\nvar due = msg.Time(t.UnixNano())\n"), "use msg.TimeOf"},
	},
	"documents name paths that exist": {
		{"a package", map[string]string{"x.md": "# X\n\nSee `internal/adder`.\n", "internal/adder/x.go": "package adder\n"}, ""},
		{"a package that was moved", map[string]string{"x.md": "# X\n\nSee `internal/adder`.\n", "internal/sum/x.go": "package sum\n"}, "internal/adder does not exist"},
	},
	"documents link to code that exists": {
		{"a link to a method", map[string]string{"x.md": "# X\n\n[`T.Add`](adder/x.go)\n", "adder/x.go": "package adder\ntype T int\nfunc (t *T) Add() {}\n"}, ""},
		{"a link to a method with another name", map[string]string{"x.md": "# X\n\n[`T.Sum`](adder/x.go)\n", "adder/x.go": "package adder\ntype T int\nfunc (t *T) Add() {}\n"}, "does not declare T.Sum"},
	},
	"prose uses plain words": {
		{"a comment about nobody", one("adder/x.go", "// Package adder is used by nobody.\npackage adder\n"), `"nobody"`},
		{"a comment without a subject", one("adder/x.go", "// Package adder adds.\n// What it returns is a sum.\npackage adder\n"), "begins with What"},
		{"a comment with a question", one("adder/x.go", "// Package adder answers one question.\n// What is the sum?\npackage adder\n"), ""},
		{"a message without a subject", one("adder/x.go", "package adder\nvar s = \"failed. That was seen\"\n"), "begins with That"},
		{"a test without a claim", one("adder/x_test.go", "package adder\nfunc TestWhatIsKept(t T) {}\n"), "not a claim"},
		{"a document", one("adder/x.md", "# Past state\n\n## What was there\n"), ""},
	},
	"the text of an error is short": {
		{"a long text", one("adder/x.go", "package adder\nvar err = errors.New(\"a b c d e f g h i j k l m n o\")\n"), "15 words"},
		{"a long text after a colon", one("adder/x.go", "package adder\nvar err = errors.New(\"a: b c d e f g h i j k l m n o\")\n"), ""},
	},
	"packages import their own directory and lower ones": {
		{"an engine that imports the layer above", importing("internal/engine/x.go", "engine", "internal/program"), "imports internal/program, which is above it"},
		{"a table of the engine that imports the store", importing("internal/engine/lock/x.go", "lock", "internal/store/recovery"), "above it"},
		{"a node that imports the API", importing("internal/node/x.go", "node", "internal/api/httpapi"), "above it"},
		{"a program that imports the root", importing("internal/program/x.go", "program", ""), "above it"},
		{"a server that imports the command line", importing("server/x.go", "server", "internal/cli"), "imports internal/cli, which is above it"},
		{"two examples that know each other", importing("examples/bank/x.go", "main", "examples/counter/counter"), "imports examples/counter/counter"},
		{"a package without a layer", importing("internal/util/x.go", "util"), "not in the table"},
		{"an import of a package without a layer", importing("server/x.go", "server", "internal/util"), "not in the table"},
		{"production that imports a package of tests", importing("server/x.go", "server", "internal/testkit/doctest"), "consists of tests"},
		{"a package of tests that imports the server", importing("internal/testkit/doctest/doc.go", "doctest", "server"), "imports nothing of ours"},
		{"a partition driver that imports the partition", importing("internal/node/driver/x.go", "driver", "internal/engine/partition", "internal/node/executor"), ""},
		{"a test that imports upwards", importing("internal/engine/x_test.go", "engine", "server"), ""},
		{"an example that imports its application", importing("examples/bank/x.go", "main", "examples/bank/bank", "server", ""), ""},
	},
	"the example that users copy imports nothing internal": {
		{"an internal import", importing("examples/service/x.go", "main", "internal/base/web"), "imports internal/base/web"},
		{"an internal import in a test", importing("examples/service/x_test.go", "main", "internal/testkit/livetest"), "livetest"},
		{"public imports", importing("examples/service/x.go", "main", "server", ""), ""},
		{"another example", importing("examples/pool/x.go", "main", "internal/base/web"), ""},
	},
	"the root imports the standard library, answer, client, keyring, msg, program, service and workflow": {
		{"a root that imports the host", importing("x.go", "holdfast", "host"), "imports " + modulePath + "/host"},
		{"a root that imports a third party", one("x.go", "package holdfast\nimport _ \"github.com/tidwall/btree\"\n"), "btree"},
		{"a root that imports what it may", importing("x.go", "holdfast", "client", "internal/msg", "internal/program/service", "internal/program/service/shape"), ""},
		{"another package that imports the host", importing("server/x.go", "server", "host"), ""},
	},
	"pure packages import only pure packages": {
		{"an engine with locks", one("internal/engine/x.go", "package engine\nimport _ \"sync\"\n"), "imports sync"},
		{"an engine with atomics", one("internal/engine/x.go", "package engine\nimport _ \"sync/atomic\"\n"), "imports sync/atomic"},
		{"messages that read files", one("internal/msg/x.go", "package msg\nimport _ \"os\"\n"), "imports os"},
		{"a partition with a network", one("internal/engine/partition/x.go", "package partition\nimport _ \"net\"\n"), "imports net"},
		{"a table of the engine that logs", one("internal/engine/table/x.go", "package table\nimport _ \"log/slog\"\n"), "imports log/slog"},
		{"an engine with the old random source", one("internal/engine/x.go", "package engine\nimport _ \"math/rand\"\n"), "imports math/rand"},
		{"a partition that imports the driver", importing("internal/engine/partition/x.go", "partition", "internal/node/driver"), "internal/node/driver"},
		{"an object with locks", one("replica/object/x.go", "package object\nimport _ \"sync\"\n"), "imports sync"},
		{"its runner with locks", one("replica/object/node_x.go", "package object\nimport _ \"sync\"\n"), ""},
		{"a driver with locks", one("internal/node/driver/x.go", "package driver\nimport _ \"sync\"\n"), ""},
		{"a test of the engine with locks", one("internal/engine/x_test.go", "package engine\nimport _ \"sync\"\n"), ""},
		{"an engine with messages", importing("internal/engine/x.go", "engine", "internal/msg", "internal/base/invariant"), ""},
	},
	"pure packages start no goroutine, never wait and do no I/O": {
		{"a goroutine", pureCode("", "go f(m); return nil"), "starts a goroutine"},
		{"a goroutine of a runner", map[string]string{
			"replica/object/node_x.go": "package object\nfunc run() { step(); go run() }\n",
			"replica/object/x.go":      "package object\nfunc step() {}\n",
		}, ""},
		{"a call of a runner", map[string]string{
			"replica/object/node_x.go": "package object\nfunc run() { go run() }\n",
			"replica/object/x.go":      "package object\nfunc step() { run() }\n",
		}, "undefined: run"},
		{"a select", pureCode("", "select {}"), "selects"},
		{"a channel type", pureCode("", "var c <-chan int; _ = c; return nil"), "channel type"},
		{"a clock", pureCode(`import "time"`, "_ = time.Now(); return nil"), "time.Now"},
		{"a clock under another name", pureCode(`import clock "time"`, "_ = clock.Since; return nil"), "time.Since"},
		{"a clock without a name", pureCode(`import . "time"`, "Sleep(1); return nil"), "time.Sleep"},
		{"the zone of the machine", pureCode(`import "time"`, "_ = time.Local; return nil"), "time.Local"},
		{"the global random source", pureCode(`import "math/rand/v2"`, "_ = rand.IntN(3); return nil"), "global random"},
		{"standard output", pureCode(`import "fmt"`, "fmt.Println(m); return nil"), "fmt.Println"},
		{"standard error", pureCode("", "println(1); return nil"), "println"},
		{"a coroutine", pureCode(`import "iter"`, "iter.Pull[int](nil); return nil"), "iter.Pull"},
		{"code that does not type-check", pureCode("", "return 1"), "does not type-check"},
		{"times and durations as values", pureCode(`import "time"`, "_ = time.Unix(0, 0).Add(time.Second).UTC(); return nil"), ""},
		{"randomness from a seed", pureCode(`import "math/rand/v2"`, "_ = rand.New(rand.NewPCG(1, 2)).IntN(3); return nil"), ""},
		{"a local that is called like a clock", pureCode("", "type clock struct{ Now int }\n time := clock{}; _ = time.Now; return nil"), ""},
		{"a driver with a goroutine", one("internal/node/driver/x.go", "package driver\nfunc f() { go f() }\n"), ""},
	},
	"pure packages do not depend on the order of a map": {
		{"a range over a map", pureCode("", "for k := range m { return []string{k} }; return nil"), "ranges over a map"},
		{"a range over a named map", pureCode("", "type table map[string]int\nfor k := range table(m) { return []string{k} }; return nil"), "ranges over a map"},
		{"keys that are collected and not sorted", pureCode("", "var keys []string; for k := range m { keys = append(keys, k) }; return keys"), "ranges over a map"},
		{"keys that are sorted elsewhere", pureCode(`import "slices"`, "var keys []string; for k := range m { keys = append(keys, k) }; func() { slices.Sort([]string{}) }(); return keys"), "ranges over a map"},
		{"a sequence of keys", pureCode(`import ("maps"; "slices")`, "return slices.Collect(maps.Keys(m))"), "without sorting"},
		{"a sum of floats", pureCode("", "var x float64; for _, v := range m { x += float64(v) }; _ = x; return nil"), "ranges over a map"},
		{"a call for each entry", pureCode("", "for range m { f(m) }; return nil"), "ranges over a map"},
		{"keys that are sorted in the same function", pureCode(`import "slices"`, "var keys []string; for k, v := range m { if v > 1 { keys = append(keys, k) } }; slices.Sort(keys); return keys"), ""},
		{"keys that are sorted at once", pureCode(`import ("maps"; "slices")`, "return slices.Sorted(maps.Keys(m))"), ""},
		{"a sum of integers", pureCode("", "n := 0; for _, v := range m { n += v }; _ = n; return nil"), ""},
		{"a copy, a minimum and a removal", pureCode("", "o, n := map[string]int{}, 0; for k, v := range m { o[k] = v; n = min(n, v); delete(m, k) }; return nil"), ""},
		{"a range over a slice", pureCode("", "for _, s := range []string{} { return []string{s} }; return nil"), ""},
	},
	"internal/base/web makes every HTTP server": {
		{"a server of its own", one("server/x.go", "package server\nimport \"net/http\"\nvar s = &http.Server{}\n"), "http.Server"},
		{"a new server", one("server/x.go", "package server\nimport web \"net/http\"\nvar s = new(web.Server)\n"), "http.Server"},
		{"a server without a name", one("examples/x/x.go", "package main\nimport \"net/http\"\nfunc main() { _ = http.ListenAndServe(\"\", nil) }\n"), "http.ListenAndServe"},
		{"a pointer to a server", one("server/x.go", "package server\nimport \"net/http\"\nvar s *http.Server\n"), ""},
		{"the package itself", one("internal/base/web/x.go", "package web\nimport \"net/http\"\nvar s = &http.Server{}\n"), ""},
	},
	"functions have at most 70 lines": {
		{"a function of 71 lines", one("x.go", "package holdfast\nfunc f() {\n"+lines("var _ int", 69)+"}\n"), "f has 71 lines"},
		{"a literal of 72 lines", one("x.go", "package holdfast\nvar f = func() {\n"+lines("var _ int", 70)+"}\n"), "has 72 lines"},
		{"a test of 71 lines", one("x_test.go", "package holdfast\nfunc f() {\n"+lines("var _ int", 69)+"}\n"), "f has 71 lines"},
		{"a function of 70 lines", one("x.go", "package holdfast\nfunc f() {\n"+lines("var _ int", 68)+"}\n"), ""},
		{"comments and blank lines", one("x.go", "package holdfast\nfunc f() {\n"+lines("\n// Why.\nvar _ int", 68)+"}\n"), ""},
		{"a long raw string", one("x.go", "package holdfast\nfunc f() {\n_ = `"+lines("// text", 68)+"`\n}\n"), "f has 71 lines"},
		{"a generated function", one("x.go", "// Code generated by x. DO NOT EDIT.\npackage holdfast\nfunc f() {\n"+lines("var _ int", 90)+"}\n"), ""},
	},
	"files have at most 1,000 lines": {
		{"a file of 1,001 lines", one("host/x.go", "package host\n"+lines("var _ int", 1_000)), "has 1001 lines"},
		{"a file of 1,000 lines", one("host/x.go", "package host\n"+lines("var _ int", 999)), ""},
		{"comments and blank lines", one("host/x.go", "package host\n"+lines("\n// Why.\nvar _ int", 999)), ""},
		{"a long test", one("host/x_test.go", "package host\n"+lines("var _ int", 3_000)), ""},
	},
	"every package has a doc": {
		{"a package without a doc", one("host/x.go", "package host\n"), "no package comment"},
		{"a package whose doc is about another", one("host/x.go", "// Package guest is there.\npackage host\n"), "no package comment"},
		{"a package whose only doc is in a test", map[string]string{"host/x.go": "package host\n", "host/x_test.go": "// Package host is.\npackage host\n"}, "no package comment"},
		{"a package with a doc", one("host/x.go", "// Package host is.\npackage host\n"), ""},
		{"a command with a doc", one("cmd/holdfast/main.go", "// Holdfast runs.\npackage main\n"), ""},
	},
	"every exported name has a doc comment": {
		{"a function", one("host/x.go", "package host\nfunc F() {}\n"), "exported F"},
		{"a method", one("host/x.go", "package host\ntype t struct{}\n// T is.\ntype T[A any] struct{}\nfunc (*T[A]) M() {}\n"), "exported M"},
		{"a type in a group", one("host/x.go", "package host\n// Types.\ntype (\n\tT struct{}\n)\n"), "exported T"},
		{"a constant", one("host/x.go", "package host\nconst C = 1\n"), "exported C"},
		{"a variable", one("host/x.go", "package host\nvar a, V int\n"), "exported V"},
		{"a group of constants with a comment", one("host/x.go", "package host\n// The colours.\nconst (\n\tRed = 1\n\tBlue = 2 \n)\n"), ""},
		{"unexported names and a String method", one("host/x.go", "package host\nfunc f() {}\ntype t struct{}\nfunc (t) M() {}\n// T is.\ntype T struct{}\nfunc (T) String() string { return \"\" }\n"), ""},
	},
	"third-party modules stay where the budget puts them": {
		{"a server with cobra", one("server/x.go", "package server\nimport _ \"github.com/spf13/cobra\"\n"), "only internal/cli, cmd may"},
		{"a server with a test library", one("server/x.go", "package server\nimport _ \"go.uber.org/goleak\"\n"), "no package may"},
		{"a module nobody decided on", one("server/x_test.go", "package server\nimport _ \"github.com/stretchr/testify\"\n"), "not in the budget"},
		{"a command with cobra", one("internal/cli/x.go", "package cli\nimport _ \"github.com/spf13/cobra\"\n"), ""},
		{"a test with a test library", one("server/x_test.go", "package server\nimport _ \"go.uber.org/goleak\"\n"), ""},
		{"a suite with a test library", one("host/hosttest/x.go", "package hosttest\nimport _ \"pgregory.net/rapid\"\n"), ""},
	},
	"go.mod names only modules of the budget": {
		{"a module in a block", one("go.mod", "module x\nrequire (\n\tgithub.com/stretchr/testify v1.0.0\n)\n"), "testify is not in the budget"},
		{"a module on a line", one("go.mod", "module x\nrequire github.com/stretchr/testify v1.0.0 // indirect\n"), "testify is not in the budget"},
		{"a replacement", one("go.mod", "module x\nreplace a => ./b\n"), "replaces a module"},
		{"modules of the budget", one("go.mod", "module x\n\ngo 1.26.0\n\nrequire (\n\tgithub.com/spf13/cobra v1.0.0\n\tgithub.com/beorn7/perks v1.0.1 // indirect\n)\n"), ""},
	},
	"tests of the packages in a service need no more modules than the service": {
		{"a test below the server that reaches SQLite", map[string]string{
			"server/x.go":            "package server\nimport _ \"" + modulePath + "/internal/api\"\n",
			"internal/api/x_test.go": "package api_test\nimport _ \"" + modulePath + "/query\"\n",
			"query/x.go":             "package query\nimport _ \"modernc.org/sqlite\"\n",
		}, "makes users fetch modernc.org/sqlite"},
		{"a test of the root with rapid", one("x_test.go", "package holdfast\nimport _ \"pgregory.net/rapid\"\n"), "makes users fetch pgregory.net/rapid"},
		{"a test of the root with a module of the server", one("x_test.go", "package holdfast\nimport _ \"github.com/jackc/pgx/v5\"\n"), ""},
		{"a test with rapid that no service reaches", one("internal/testkit/laws/x_test.go", "package laws\nimport _ \"pgregory.net/rapid\"\n"), ""},
	},
	"packages for service authors reach few modules": {
		{"a root that reaches an ordered map", map[string]string{
			"x.go":                 "package holdfast\nimport _ \"" + modulePath + "/internal/engine\"\n",
			"internal/engine/x.go": "package engine\nimport _ \"github.com/tidwall/btree\"\n",
		}, "reaches the module github.com/tidwall/btree"},
		{"a server that reaches the command line's flags", map[string]string{
			"server/x.go":       "package server\nimport _ \"" + modulePath + "/internal/cli\"\n",
			"internal/cli/x.go": "package cli\nimport _ \"github.com/spf13/cobra\"\n",
		}, "github.com/spf13/"},
		{"a server with metrics", one("server/x.go", "package server\nimport _ \"github.com/prometheus/client_golang/prometheus\"\n"), ""},
		{"a root of the standard library", one("x.go", "package holdfast\nimport _ \"fmt\"\n"), ""},
	},
	"only holdfast-vet is compiled with the analyzer": {
		{"a command line with the analyzer", importing("cmd/holdfast/x.go", "main", "internal/cli/vet"), "cmd/holdfast imports internal/cli/vet"},
		{"holdfast-vet with the analyzer", importing("cmd/holdfast-vet/x.go", "main", "internal/cli/vet"), ""},
		{"an analyzer with its module", one("internal/cli/vet/x.go", "package vet\nimport _ \"golang.org/x/tools/go/analysis\"\n"), ""},
	},
	"nothing runs by being imported": {
		{"an init function", one("host/x.go", "package host\nfunc init() {}\n"), "init function"},
		{"a blank import", one("host/x.go", "package host\nimport _ \"net/http/pprof\"\n"), "as _"},
		{"a dot import", one("host/x.go", "package host\nimport . \"fmt\"\n"), "as ."},
		{"embedded files and a method called init", one("ui/x.go", "package ui\nimport _ \"embed\"\ntype t struct{}\nfunc (t) init() {}\n"), ""},
	},
	"production does not import testing": {
		{"a server with testing", one("server/x.go", "package server\nimport _ \"testing\"\n"), "imports testing"},
		{"a server with a test server", one("server/x.go", "package server\nimport _ \"net/http/httptest\"\n"), "httptest"},
		{"a server with our own suite", importing("server/x.go", "server", "host/hosttest"), "host/hosttest"},
		{"a suite with testing", one("host/hosttest/x.go", "package hosttest\nimport _ \"testing\"\n"), ""},
		{"a test with testing", one("server/x_test.go", "package server\nimport _ \"testing\"\n"), ""},
	},
	"planted bugs need the build tag invariants": {
		{"a switch in a configuration", one("host/x.go", "package host\ntype Config struct{ mutant int }\n"), "mutant is a switch of its own"},
		{"a check that can be skipped", one("host/x.go", "package host\nvar skipChecksum bool\n"), "skipChecksum is a switch of its own"},
		{"a bug that production can plant", one("internal/base/invariant/x.go", "package invariant\nfunc Plant(int) {}\n"), "without the build tag"},
		{"a bug that no test plants", one("internal/base/invariant/mutant.go", "package invariant\nconst SkipSync = 1\n"), "no test plants SkipSync"},
		{"a bug behind the tag", map[string]string{
			"internal/base/invariant/mutant.go": "package invariant\nconst SkipSync = 1\n",
			"internal/base/invariant/on.go":     "//go:build invariants\n\npackage invariant\nfunc Plant(int) {}\n",
			"host/x.go":                         "package host\nimport \"" + modulePath + "/internal/base/invariant\"\nvar x = invariant.Mutated(invariant.SkipSync)\n",
			"host/x_test.go":                    "package host\nimport \"" + modulePath + "/internal/base/invariant\"\nfunc f() { invariant.Plant(invariant.SkipSync) }\n",
		}, ""},
	},
	"a skipped test has a reason": {
		{"a skip without a word", one("host/x_test.go", "package host\nfunc f(t T) { t.SkipNow() }\n"), "without a reason"},
		{"an empty skip", one("host/x_test.go", "package host\nfunc f(t T) { t.Skip() }\n"), "without a reason"},
		{"a skip with a reason", one("host/x_test.go", "package host\nfunc f(t T) { t.Skip(\"needs a disk\") }\n"), ""},
	},
	"no work is left in comments": {
		{"a left-over", one("host/x.go", "package host\n// TO"+"DO: more.\n"), "has a TO"},
		{"a comment", one("host/x.go", "package host\n// What is done is done.\n"), ""},
	},
	"the project names no private machine": {
		{"a home directory", one("docs/x.md", "Look into /ho"+"me/ann/notes.\n"), "directory of one machine"},
		{"a workplace in a string", one("host/x.go", "package host\nconst dir = \"/wo"+"rk/main\"\n"), "directory of one machine"},
		{"a directory outside of the repository", one("docs/x.md", "See .."+"/../elsewhere/notes.md.\n"), "outside of the repository"},
		{"the same in a comment", one("host/x.go", "package host\n// See .."+"/../elsewhere/notes.md.\n"), "outside of the repository"},
		{"a private registry", one("docs/x.md", "docker pull https://registry."+"lan/x\n"), "private host"},
		{"a module proxy", one(".ci/run", "export GOPROXY"+"=https://proxy.example.com\n"), "module proxy"},
		{"links inside the repository", one("docs/guide/x.md", "See ../adr/0001.md and https://example.com/home/page.\n"), ""},
		{"a hostile key in a test", one("host/x_test.go", "package host\nconst key = \"../../../etc\"\n"), ""},
	},
}
