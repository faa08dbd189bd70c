//go:build integration

package doctest

import (
	"cmp"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"

	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
)

// command is a shell command of a document.
type command struct {
	place  string
	words  []string
	output string // below the command in a console block
}

// commands returns the commands of a block: every line of an sh block, and the lines after
// "$ " of a console block with the output below them.
func commands(b block) ([]command, error) {
	var list []command
	number := b.line - 1
	for line := range strings.Lines(b.text) {
		number++
		text := strings.TrimRight(line, "\n")
		if b.language == "console" {
			shown, is := strings.CutPrefix(text, "$ ")
			if !is {
				if len(list) == 0 {
					return nil, fmt.Errorf("%s:%d: output without a command", b.document, number)
				}
				list[len(list)-1].output += line
				continue
			}
			text = shown
		}
		words, err := split(text)
		if err != nil {
			return nil, fmt.Errorf("%s:%d: %w", b.document, number, err)
		}
		if len(words) > 0 {
			list = append(list, command{place: fmt.Sprintf("%s:%d", b.document, number), words: words})
		}
	}
	return list, nil
}

// split returns the words of a command. It understands quotes, and comments at the end.
func split(text string) (words []string, err error) {
	var word strings.Builder
	var quote rune
	inside := false
	for _, r := range text {
		switch {
		case quote != 0 && r == quote:
			quote = 0
		case quote != 0:
			word.WriteRune(r)
		case r == '\'' || r == '"':
			quote, inside = r, true
		case r == '#' && !inside:
			return words, nil
		case r == ' ':
			if inside {
				words = append(words, word.String())
			}
			word.Reset()
			inside = false
		case strings.ContainsRune("|&;<>$`\\*?", r):
			return nil, fmt.Errorf("%q has %q, which is unknown to this test", text, r)
		default:
			word.WriteRune(r)
			inside = true
		}
	}
	if quote != 0 {
		return nil, fmt.Errorf("%q has an open quote", text)
	}
	if inside {
		words = append(words, word.String())
	}
	return words, nil
}

func TestSplitReturnsTheWordsOfACommand(t *testing.T) {
	got, err := split(`curl -H 'A: b c'  -d "" x # y`)
	if want := []string{"curl", "-H", "A: b c", "-d", "", "x"}; err != nil || !slices.Equal(got, want) {
		t.Errorf("got %q %v, want %q", got, err, want)
	}
	for _, text := range []string{"a | b", "a 'b"} {
		if _, err := split(text); err == nil {
			t.Errorf("split(%q) gave no error", text)
		}
	}
}

// built is the directory of programs that tests share.
var built string

// TestMain runs the tests and removes the programs that they have built.
func TestMain(m *testing.M) {
	var err error
	if built, err = os.MkdirTemp("", "doctest"); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
	code := m.Run()
	_ = os.RemoveAll(built) // leftover temporary files are no failure
	os.Exit(code)
}

// program builds a command of this module once, without debugging information.
func program(pattern string) (file string, err error) {
	build, _ := programsBuilt.LoadOrStore(pattern, sync.OnceValues(func() (string, error) {
		file := filepath.Join(built, filepath.Base(pattern))
		build := exec.Command("go", "build", "-ldflags=-s -w", "-o", file, pattern)
		build.Dir = filepath.Join("..", "..", "..")
		if out, err := build.CombinedOutput(); err != nil {
			return "", fmt.Errorf("build %s: %w\n%s", pattern, err, out)
		}
		return file, nil
	}))
	return build.(func() (string, error))()
}

var programsBuilt sync.Map // from pattern to func() (string, error)

// help returns the help of a command of a program, which it runs once.
func help(file string, command ...string) ([]byte, error) {
	run := exec.Command(file, append(slices.Clone(command), "--help")...)
	output, _ := helps.LoadOrStore(run.String(), sync.OnceValues(run.CombinedOutput))
	return output.(func() ([]byte, error))()
}

var helps sync.Map // from command line to func() ([]byte, error)

// shell checks the commands of documents.
type shell struct {
	t    *testing.T
	root string
}

func newShell(t *testing.T) *shell { return &shell{t, moduleRoot(t)} }

// TestShellCommandsOfTheDocumentsExist looks for the programs, packages, subcommands and
// flags that documents name.
func TestShellCommandsOfTheDocumentsExist(t *testing.T) {
	fulltest.Slow(t, "builds programs")
	s, checked := newShell(t), 0
	for _, b := range documents(t) {
		if b.language != "sh" && b.language != "console" {
			continue
		}
		list, err := commands(b)
		if err != nil {
			t.Error(err)
		}
		for _, c := range list {
			checked++
			if err := s.check(c.words); err != nil {
				t.Errorf("%s: %v", c.place, err)
			}
		}
	}
	if checked == 0 {
		t.Error("found no command, want some")
	}
}

// TestAMistakeInACommandIsFound checks wrong commands.
func TestAMistakeInACommandIsFound(t *testing.T) {
	fulltest.Slow(t, "builds programs")
	s := newShell(t)
	for _, text := range []string{
		"frobnicate", "HOLDFAST_FROBNICATE=1 go test", "HOLDFAST_UPDATE=1 frobnicate", "go frobnicate", "go run ./examples/missing", "go run ./internal/msg", "go test ./missing/...",
		"go run -C bench/missing .", "go vet -vettool=./frobnicate ./...", "go test ./internal/msg -run Frobnicate",
		"go test ./internal/testkit/world -run TestSeeds", "go test ./internal/msg -run '^$' -bench Frobnicate",
		"go test -tags integration ./host/embedded -run ^Benchmark", "go test ./internal/msg -bench ^Test",
		"go get " + modulePath, "go mod edit -replace elsewhere=../holdfast",
		"go run ./examples/counter serve --dada x", "holdfast frobnicate", "holdfast call --frobnicate", ".ci/walk",
		"curl http://elsewhere.example.com/", "npm ci --prefix elsewhere", "npm install something",
		"holdfast replica missing sim", "holdfast replica paxos walk", "holdfast replica paxos sim --dada",
	} {
		words, err := split(text)
		if err != nil {
			t.Fatal(err)
		}
		if s.check(words) == nil {
			t.Errorf("%q: got no error, want one", text)
		}
	}
	if _, err := program("./cmd/holdfast"); err != nil {
		t.Error(err)
	}
}

// checkVariable returns an error unless net/http, holdfasttest or fulltest reads an environment variable.
func (s *shell) checkVariable(name string) error {
	if slices.Contains([]string{"HTTP_PROXY", "HTTPS_PROXY", "NO_PROXY"}, name) {
		return nil
	}
	files, err := filepath.Glob(filepath.Join(s.root, "holdfasttest", "*.go"))
	for _, file := range append(files, filepath.Join(s.root, "internal", "testkit", "fulltest", "fulltest.go")) {
		text, err := os.ReadFile(file)
		if err == nil && strings.Contains(string(text), strconv.Quote(name)) {
			return nil
		}
	}
	return cmp.Or(err, fmt.Errorf("nothing reads the variable %s", name))
}

// check returns an error if a command uses a name that does not exist.
func (s *shell) check(words []string) error {
	if name, _, set := strings.Cut(words[0], "="); set {
		return cmp.Or(s.checkVariable(name), s.check(words[1:]))
	}
	switch words[0] {
	case "mkdir", "cd", "export":
		return nil
	case "go":
		return s.checkGo(words[1:])
	case "taskset":
		if len(words) > 3 && words[1] == "-c" {
			return s.check(words[3:])
		}
	case "npm":
		if len(words) != 4 || words[1] != "ci" || words[2] != "--prefix" {
			return fmt.Errorf("npm %s is unknown to this test", strings.Join(words[1:], " "))
		}
		_, err := os.Stat(filepath.Join(s.root, words[3], "package-lock.json"))
		return err
	case "git":
		if !slices.Equal(words[1:], []string{"clone", "https://" + modulePath}) {
			return fmt.Errorf("git %s is unknown to this test", strings.Join(words[1:], " "))
		}
		return nil
	case "holdfast", "./shop": // the program of the tutorial has some of the commands
		if words[0] == "./shop" && len(words) > 1 && words[1] == "work" { // only applications have this one
			return s.checkRun(".", words[1:])
		}
		return s.checkHoldfast(words[1:])
	case "curl":
		_, err := parseCurl(words[1:])
		return err
	}
	if strings.Contains(words[0], "/") {
		_, err := os.Stat(filepath.Join(s.root, words[0]))
		return err
	}
	return fmt.Errorf("command %s is unknown to this test", words[0])
}

func (s *shell) checkGo(words []string) error {
	switch {
	case len(words) == 3 && words[0] == "mod" && words[1] == "init":
		return nil
	case slices.Equal(words, []string{"mod", "tidy"}), slices.Equal(words, []string{"mod", "edit", "-replace", modulePath + "=../holdfast"}):
		return nil
	case slices.Equal(words, []string{"doc", "-all", modulePath}):
		return nil
	case len(words) == 4 && words[0] == "run" && words[1] == "-C" && words[3] == ".": // a module of its own
		return s.checkRun(words[2], nil)
	case len(words) == 3 && words[0] == "install" && words[1] == "-ldflags=-s":
		return s.checkRun(words[2], nil)
	case len(words) > 1 && (words[0] == "run" || words[0] == "install"):
		return s.checkRun(words[1], words[2:])
	case len(words) > 0 && slices.Contains([]string{"build", "test", "vet"}, words[0]):
		return s.checkPackages(words[1:])
	}
	return fmt.Errorf("go %s is unknown to this test", strings.Join(words, " "))
}

// checkRun returns an error unless a program exists and has the flags of a command.
func (s *shell) checkRun(dir string, args []string) error {
	if dir == "." { // the program of the reader has the flags of all applications
		dir = "./examples/counter"
	}
	files, _ := filepath.Glob(filepath.Join(s.root, dir, "*.go"))
	main := slices.ContainsFunc(files, func(file string) bool {
		text, err := os.ReadFile(file)
		return err == nil && packageClause(string(text)) == "main"
	})
	if !main {
		return fmt.Errorf("%s is not a program", dir)
	}
	if len(args) == 0 {
		return nil
	}
	file, err := program(dir)
	if err != nil {
		return err
	}
	out, _ := help(file, args[0]) // the exit status of --help may be an error
	return checkFlags(string(out), args[1:])
}

// isFlagOfModel reports whether a word is a flag for the tests of the reference model.
func isFlagOfModel(word string) bool {
	name, _, _ := strings.Cut(word, "=")
	return slices.Contains([]string{"-cases", "-save", "-scripts", "-timeout"}, name)
}

func (s *shell) checkPackages(words []string) error {
	var dirs []string
	var pattern string
	var names *regexp.Regexp
	var integration bool
	for i := 0; i < len(words); i++ {
		switch {
		case words[i] == "-race", words[i] == "-v", words[i] == "-rewrite", strings.HasPrefix(words[i], "-seeds="), strings.HasPrefix(words[i], "-kill-for="):
		case words[i] == "-ldflags=-s":
		case words[i] == "-hosts": // of the drill in network namespaces
		case words[i] == "-scale", strings.HasPrefix(words[i], "-nodes="): // of simulated clusters
		case words[i] == "-write-data", words[i] == "-read-data": // each takes a directory
			i++
		case slices.Contains([]string{"-soak", "-gap", "-rate", "-documents", "-logs"}, words[i]): // of the soak, each with a value
			i++
		case isFlagOfModel(words[i]):
		case words[i] == "-benchtime":
			i++
		case (words[i] == "-run" || words[i] == "-bench") && i+1 < len(words): // -bench follows a -run that selects nothing
			names = functionNames[words[i]]
			i++
			pattern = words[i]
		case words[i] == "-tags" && i+1 < len(words) && slices.Contains([]string{"invariants", "integration", "integration,invariants"}, words[i+1]):
			i++
			integration = strings.Contains(words[i], "integration")
		case strings.HasPrefix(words[i], "-vettool=./"):
			if _, err := os.Stat(filepath.Join(s.root, "cmd", strings.TrimPrefix(words[i], "-vettool=./"))); err != nil {
				return err
			}
		case strings.HasPrefix(words[i], "./"):
			dir := strings.TrimSuffix(words[i], "...")
			if _, err := os.Stat(filepath.Join(s.root, dir)); err != nil {
				return err
			}
			dirs = append(dirs, dir)
		default:
			return fmt.Errorf("%s is unknown to this test", words[i])
		}
	}
	if pattern == "" || len(dirs) == 0 { // without a directory, the tests are those of the reader
		return nil
	}
	return s.checkTests(dirs, names, pattern, integration)
}

// functionNames finds the functions that each flag can select.
var functionNames = map[string]*regexp.Regexp{
	"-run":   regexp.MustCompile(`(?m)^func ((?:Test|Example|Fuzz)\w*)\(`),
	"-bench": regexp.MustCompile(`(?m)^func (Benchmark\w*)\(`),
}

// checkTests returns an error unless a pattern matches one of the functions: go test passes without one.
func (s *shell) checkTests(dirs []string, names *regexp.Regexp, pattern string, integration bool) error {
	top, _, _ := strings.Cut(pattern, "/")
	wanted, err := regexp.Compile(top)
	if err != nil {
		return err
	}
	for _, dir := range dirs {
		files, _ := filepath.Glob(filepath.Join(s.root, dir, "*_test.go"))
		for _, file := range files {
			text := contents(s.t, dir+"/"+filepath.Base(file))
			isBuilt := integration || !strings.HasPrefix(text, "//go:build integration")
			if isBuilt && slices.ContainsFunc(names.FindAllStringSubmatch(text, -1), func(name []string) bool { return wanted.MatchString(name[1]) }) {
				return nil
			}
		}
	}
	return fmt.Errorf("%s selects nothing in %v", pattern, dirs)
}

// checkHoldfast looks for a subcommand and its flags in the help of the program.
func (s *shell) checkHoldfast(words []string) error {
	file, err := program("./cmd/holdfast")
	if err != nil {
		return err
	}
	command := words[:1]
	if len(words) > 1 && !strings.HasPrefix(words[1], "-") {
		command = words[:2]
	}
	ofLab := words[0] == "replica" && len(words) > 2 // a component and a command, with a help of its own
	if ofLab || len(words) > 2 && words[1] == "endpoint" {
		command = words[:3]
	}
	out, err := help(file, command...)
	if err != nil {
		return fmt.Errorf("holdfast %s --help: %w\n%s", words[0], err, out)
	}
	if ofLab && strings.HasPrefix(string(out), "Usage of ") {
		return checkFlags(string(out), words[3:])
	}
	if ofLab || !regexp.MustCompile(`holdfast `+regexp.QuoteMeta(words[0])+`\b`).Match(out) {
		return fmt.Errorf("holdfast has no command %s", strings.Join(command, " "))
	}
	return checkFlags(string(out), words[1:])
}

// checkFlags returns an error if a help text lacks one of the flags.
func checkFlags(text string, words []string) error {
	for _, word := range words {
		name, isFlag := strings.CutPrefix(word, "--")
		if !isFlag {
			continue
		}
		name, _, _ = strings.Cut(name, "=")
		if !regexp.MustCompile(`(?m)(?:^|\s)--?` + regexp.QuoteMeta(name) + `\b`).MatchString(text) {
			return fmt.Errorf("there is no flag --%s in\n%s", name, text)
		}
	}
	return nil
}
