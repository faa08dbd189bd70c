package archtest

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast/internal/cli/scaffold"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
)

// Goal: a user's program does not grow unnoticed. Method: the project that holdfast new writes is built as its
// Dockerfile builds it. The list reach in dependency_test.go holds its modules.

const (
	// foreignPackagesMax is the number of packages of other modules that the project links.
	foreignPackagesMax = 238
	// programBytesMax leaves the program about 1 % for new code.
	programBytesMax = 49_900_000
	weightReason    = "why: every user compiles and ships this. Move what only some need behind an option in a package of its own, " +
		"as kafka.Brokers is. If all need it, raise the bound, and give the reason in docs/program-size.md"
)

func TestNewProjectStaysSmall(t *testing.T) {
	project := scaffold.Project{Dir: filepath.Join(t.TempDir(), "shop"), Version: "v0.3.0"}
	if _, err := project.Write(); err != nil {
		t.Fatal(err)
	}
	main := filepath.Join(project.Dir, "main.go")
	t.Run("packages", func(t *testing.T) {
		linked := strings.Fields(goForImage(t, "list", "-deps", "-f", "{{if and .DepOnly (not .Standard)}}{{.ImportPath}}{{end}}", main))
		linked = slices.DeleteFunc(linked, func(name string) bool { return within(name, modulePath) })
		if len(linked) == 0 || len(linked) > foreignPackagesMax {
			t.Errorf("got %d packages of other modules, want 1 to %d:\n%s\n%s", len(linked), foreignPackagesMax, strings.Join(linked, "\n"), weightReason)
		}
	})
	t.Run("bytes", func(t *testing.T) {
		fulltest.Slow(t, "builds a program")
		program := filepath.Join(project.Dir, "program")
		dockerfile, _ := os.ReadFile(filepath.Join(project.Dir, "Dockerfile"))
		build := regexp.MustCompile(`go (build .*-o) `).FindSubmatch(dockerfile)
		if build == nil {
			t.Fatalf("got no go build in the Dockerfile:\n%s", dockerfile)
		}
		goForImage(t, append(strings.Fields(string(build[1])), program, main)...)
		info, err := os.Stat(program)
		if err != nil {
			t.Fatal(err)
		}
		if info.Size() > programBytesMax {
			t.Errorf("got a program of %d bytes, want at most %d\n%s", info.Size(), programBytesMax, weightReason)
		}
	})
}

func TestOnlyProgramsWithS3LinkTheSDKOfAWS(t *testing.T) {
	// The benchmarks and the test kit are no part of a user's program.
	const format = `{{range .Deps}}{{if eq (printf "%.15s" .) "github.com/aws/"}}{{$.ImportPath}} {{break}}{{end}}{{end}}`
	var linking []string
	for name := range strings.FieldsSeq(goForImage(t, "list", "-f", format, "./...")) {
		if dir, _ := ours(name); !within(dir, "bench") && !within(dir, "internal/testkit") {
			linking = append(linking, dir)
		}
	}
	if want := []string{"cmd/holdfast", "internal/store/backup/s3", "s3"}; !slices.Equal(linking, want) {
		t.Errorf("got the SDK of AWS in %v, want it in %v\n%s", linking, want, weightReason)
	}
}

// goForImage runs the go command for one platform without cgo. It runs in this module, so it fetches nothing.
func goForImage(t *testing.T, arguments ...string) string {
	t.Helper()
	var stderr strings.Builder
	command := exec.CommandContext(t.Context(), "go", arguments...)
	command.Dir, command.Stderr = moduleRoot(t), &stderr
	command.Env = append(os.Environ(), "CGO_ENABLED=0", "GOOS=linux", "GOARCH=amd64")
	out, err := command.Output()
	if err != nil {
		t.Fatalf("go %s: %v: %s", arguments[0], err, &stderr)
	}
	return string(out)
}
