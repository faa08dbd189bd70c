//go:build integration

package compiletest

import (
	"bufio"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
)

// One run of the compiler checks all packages: it continues after an error.

var (
	wantComment  = regexp.MustCompile(`// want ("(?:[^"\\]|\\.)*")\s*$`)
	errorMessage = regexp.MustCompile(`^(\S+\.go):(\d+):\d+: (.*)$`)
)

// line is one line of a source file.
type line struct {
	file   string
	number int
}

// packages returns the packages below a directory as arguments of the go command.
func packages(t *testing.T, of string) []string {
	t.Helper()
	entries, err := os.ReadDir(filepath.Join("testdata", of))
	if err != nil || len(entries) == 0 {
		t.Fatalf("no packages in testdata/%s: %v", of, err)
	}
	var list []string
	for _, e := range entries {
		list = append(list, "./"+filepath.Join("testdata", of, e.Name()))
	}
	return list
}

// compile returns the errors of the compiler by line.
func compile(t *testing.T, packages []string) (messages map[line]string, output string) {
	t.Helper()
	// -e: all errors, not the first ten of a package.
	arguments := append([]string{"build", "-gcflags=-e"}, packages...)
	text, _ := exec.Command("go", arguments...).CombinedOutput() // fails: that is the point
	messages = map[line]string{}
	var last line
	for _, s := range strings.Split(string(text), "\n") {
		if m := errorMessage.FindStringSubmatch(s); m != nil {
			number, _ := strconv.Atoi(m[2])
			last = line{filepath.Clean(m[1]), number}
			messages[last] += m[3]
		} else if strings.HasPrefix(s, "\t") {
			messages[last] += " " + strings.TrimSpace(s)
		}
	}
	return messages, string(text)
}

// wanted returns the expected errors in the comments of the source files.
func wanted(t *testing.T, packages []string) map[line]string {
	t.Helper()
	wants := map[line]string{}
	for _, p := range packages {
		files, _ := filepath.Glob(filepath.Join(p, "*.go"))
		for _, name := range files {
			f, err := os.Open(name)
			if err != nil {
				t.Fatal(err)
			}
			defer f.Close()
			lines := bufio.NewScanner(f)
			for number := 1; lines.Scan(); number++ {
				if m := wantComment.FindStringSubmatch(lines.Text()); m != nil {
					text, err := strconv.Unquote(m[1])
					if err != nil {
						t.Fatalf("%s:%d: %v", name, number, err)
					}
					wants[line{filepath.Clean(name), number}] = text
				}
			}
		}
	}
	return wants
}

func TestMisuseDoesNotCompileWithAHelpfulError(t *testing.T) {
	fulltest.Slow(t, "runs the compiler")
	refused, accepted := packages(t, "refused"), packages(t, "accepted")
	messages, output := compile(t, append(refused, accepted...))
	wants := wanted(t, refused)
	if len(wants) < 30 {
		t.Fatalf("found only %d want comments, want at least 30", len(wants))
	}
	for at, want := range wants {
		if got := messages[at]; !strings.Contains(got, want) {
			t.Errorf("%s:%d: the compiler says %q, want %q", at.file, at.number, got, want)
		}
	}
	for at, got := range messages {
		if wants[at] == "" {
			t.Errorf("%s:%d: not expected: %s", at.file, at.number, got)
		}
	}
	if t.Failed() {
		t.Log(output)
	}
}

func TestImportersDoNotCompileTheEngineAgain(t *testing.T) {
	fulltest.Slow(t, "runs the compiler")
	for _, importer := range []string{"./testdata/importer", "../../node/census"} {
		name, err := exec.Command("go", "list", "-export", "-f", "{{.Export}}", importer).Output()
		if err != nil {
			t.Fatal(err)
		}
		object, err := os.ReadFile(strings.TrimSpace(string(name)))
		if err != nil {
			t.Fatal(err)
		}
		if strings.Contains(string(object), "btree.(*") {
			t.Errorf("a type of %s leads to a B-tree: see docs/adr/0042", importer)
		}
		if len(object) > objectBytesMax {
			t.Errorf("%s compiles to %d bytes, want at most %d: see docs/adr/0042", importer, len(object), objectBytesMax)
		}
	}
}

// objectBytesMax is the limit for a small package that imports the engine. With the trees, one had 15 MB.
const objectBytesMax = 7 << 20
