//go:build integration

package compiletest

import (
	"bytes"
	"flag"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"text/template"
	"time"
)

var against = flag.String("against", "", "the absolute `path` of another checkout, which BenchmarkCompileUserPackage measures in pairs with this one")

// BenchmarkCompileUserPackage measures what a user pays for our generics after each edit: the compiler's
// CPU time for a package with 20 workflows, 20 entities and 20 activities.
func BenchmarkCompileUserPackage(b *testing.B) {
	const declarations = 20
	here := newShop(b, ".", declarations)
	var there *shop
	if *against != "" {
		there = newShop(b, *against, declarations)
	}
	var ours, theirs time.Duration
	for b.Loop() {
		ours += here.compile()
		if there != nil {
			theirs += there.compile()
		}
	}
	b.ReportMetric(0, "ns/op") // the wall time would be that of both checkouts
	b.ReportMetric(ours.Seconds()/float64(b.N), "cpu-s/op")
	if there != nil {
		b.ReportMetric(theirs.Seconds()/float64(b.N), "other-cpu-s/op")
		b.ReportMetric(ours.Seconds()/theirs.Seconds(), "ratio")
	}
}

// shop is a directory with the package of testdata/shop.go.tmpl, whose imports are compiled.
type shop struct {
	tb        testing.TB
	directory string
}

func newShop(tb testing.TB, checkout string, declarations int) *shop {
	tb.Helper()
	var source bytes.Buffer
	if err := template.Must(template.ParseFiles("testdata/shop.go.tmpl")).Execute(&source, declarations); err != nil {
		tb.Fatal(err)
	}
	list := exec.Command("go", "-C", checkout, "list", "-export", "-deps",
		"-f", "{{if .Export}}packagefile {{.ImportPath}}={{.Export}}{{end}}", "github.com/holdfast-io/holdfast")
	list.Stderr = os.Stderr
	imports, err := list.Output()
	if err != nil {
		tb.Fatalf("build package holdfast in %s: %v", checkout, err)
	}
	s := &shop{tb: tb, directory: tb.TempDir()}
	for name, content := range map[string][]byte{"shop.go": source.Bytes(), "importcfg": imports} {
		if err := os.WriteFile(filepath.Join(s.directory, name), content, 0o600); err != nil {
			tb.Fatal(err)
		}
	}
	return s
}

// compile returns the CPU time of the compiler with its default settings. "go build" would answer from its cache.
func (s *shop) compile() time.Duration {
	s.tb.Helper()
	compiler := exec.Command("go", "tool", "compile", "-p", "shop", "-complete", "-o", filepath.Join(s.directory, "shop.o"),
		"-importcfg", filepath.Join(s.directory, "importcfg"), filepath.Join(s.directory, "shop.go"))
	compiler.Env = append(os.Environ(), "GOGC=")
	if output, err := compiler.CombinedOutput(); err != nil {
		s.tb.Fatalf("compile the user's package: %v\n%s", err, output)
	}
	return compiler.ProcessState.UserTime() + compiler.ProcessState.SystemTime()
}
