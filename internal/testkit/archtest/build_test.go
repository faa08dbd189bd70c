package archtest

import (
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"
)

// Goal: the README's two commands compile nothing that they do not need. Method: go list shows what they would compile.

// repeatedPackagesMax is the number of packages that go test ./... may compile a second time.
const repeatedPackagesMax = 10

func TestFewPackagesAreCompiledAgainForTests(t *testing.T) {
	var repeated []string
	for line := range strings.Lines(goForImage(t, "list", "-tags=integration", "-test", "-deps", "-f", "{{.ImportPath}}", "./...")) {
		name, binary, isVariant := strings.Cut(strings.TrimSpace(line), " [")
		tested := strings.TrimSuffix(binary, ".test]")
		if isVariant && name != tested && name != tested+"_test" {
			repeated = append(repeated, line)
		}
	}
	if len(repeated) > repeatedPackagesMax {
		t.Errorf("got %d packages that are compiled again, want at most %d:\n%s"+
			"why: if a package has internal tests, Go compiles all packages between it and its external tests again. "+
			"Move the external tests to a directory of their own", len(repeated), repeatedPackagesMax, strings.Join(repeated, ""))
	}
}

func TestCheckoutCompilesNoCSourceOfAnotherModule(t *testing.T) {
	command := exec.CommandContext(t.Context(), "go", "list", "-tags=integration", "-deps", "-test", "-f", "{{if and .CFiles (not .Standard)}}{{.ImportPath}}{{end}}", "./...")
	command.Dir = moduleRoot(t)
	command.Env = slices.Concat(os.Environ(), []string{"CGO_ENABLED=1", "GOWORK=auto"})
	command.Stderr = os.Stderr
	out, err := command.Output()
	if err != nil || len(out) > 0 {
		t.Errorf("got error %v and these packages with C files, want none (see go.work):\n%s", err, out)
	}
}
