// Package scaffold writes the project of the command "holdfast new".
//
// Invariants:
//
//  1. It writes only into a directory that it has created.
//  2. The project uses the Holdfast that has made it: a release or a build from the module cache by
//     its version, and another build by its checkout.
package scaffold

import (
	"cmp"
	"embed"
	"errors"
	"fmt"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"runtime"
	"strings"
)

//go:embed templates
var templates embed.FS

const module = "github.com/holdfast-io/holdfast"

var (
	released     = regexp.MustCompile(`^v\d+\.\d+\.\d+(-rc\.\d+)?$`)
	committed    = regexp.MustCompile(`^v.*\d{14}-[0-9a-f]{12}$`)
	hostedModule = regexp.MustCompile(`^[a-z0-9-]+(\.[a-z0-9-]+)+(/[\w.~-]+)+$`)
	validModule  = regexp.MustCompile(`^\w[\w.~-]*(/[\w.~-]+)*$`)
	majorVersion = regexp.MustCompile(`/v\d+$`)
	validName    = regexp.MustCompile(`^[a-z][a-z0-9_-]{0,62}$`)
)

// Project describes a new project.
type Project struct {
	Dir      string // its last element is the name
	Module   string // default example.com/NAME
	Workflow bool   // a workflow instead of an entity
	Version  string // of Holdfast
	Checkout string // of Holdfast, to use instead of Version

	source string // of this file, for tests
}

// Named returns the project for an argument: a directory, or a module path such as
// github.com/acme/orders, whose last name is the directory.
func (p Project) Named(argument string) Project {
	p.Dir = argument
	host, _, _ := strings.Cut(argument, "/")
	if _, err := os.Stat(host); err != nil && p.Module == "" && hostedModule.MatchString(argument) {
		p.Module, p.Dir = argument, path.Base(majorVersion.ReplaceAllString(argument, ""))
	}
	return p
}

// Write creates the project without go.sum. It returns its README, with a note if go.mod names a checkout.
func (p Project) Write() (readme string, err error) {
	name, template := filepath.Base(p.Dir), "entity"
	if p.Workflow {
		template = "workflow"
	}
	if !validName.MatchString(name) {
		return "", fmt.Errorf("the name is %q: want lower-case letters, digits and dashes, beginning with a letter", name)
	}
	if p.Module = cmp.Or(p.Module, "example.com/"+name); !validModule.MatchString(p.Module) {
		return "", fmt.Errorf("the module is %q: want a path such as github.com/acme/orders", p.Module)
	}
	requirement, checkout, err := p.requirement()
	if err != nil {
		return "", err
	}
	files := map[string]string{"go.mod": "module " + p.Module + "\n\ngo 1.26.0\n\n" + requirement, ".gitignore": "/" + name + "\n/holdfast-data/\n"}
	for _, file := range []string{"main.go", "main_test.go", "README.md"} {
		text, _ := templates.ReadFile("templates/" + template + "/" + file + ".txt") // it is embedded
		files[file] = strings.ReplaceAll(string(text), "NAME", name)
	}
	if err := os.Mkdir(p.Dir, 0o777); err != nil {
		return "", fmt.Errorf("%w; name a new directory", err)
	}
	for file, text := range files {
		err = errors.Join(err, os.WriteFile(filepath.Join(p.Dir, file), []byte(text), 0o666))
	}
	if readme = files["README.md"]; checkout != "" {
		readme += fmt.Sprintf("\ngo.mod points to the checkout %s. To build on another machine, require a version in place of its line replace.\n", checkout)
	}
	return readme, err
}

// requirement returns the lines of go.mod that name Holdfast, and the checkout in them.
func (p Project) requirement() (lines, checkout string, err error) {
	places := []string{p.Checkout}
	if p.Checkout == "" {
		_, source, _, _ := runtime.Caller(0)
		source = cmp.Or(p.source, source)
		binary, _ := os.Executable()
		places = []string{source, binary, "."}
		if isCached(source) && committed.MatchString(p.Version) {
			places = nil // the version is published, and a checkout nearby may have another
		}
	}
	switch checkout = findCheckout(places); {
	case p.Checkout == "" && (released.MatchString(p.Version) || checkout == "" && committed.MatchString(p.Version)):
		return fmt.Sprintf("require %s %s\n", module, p.Version), "", nil
	case checkout != "":
		return fmt.Sprintf("require %s v0.0.0\n\nreplace %[1]s => %q\n", module, checkout), checkout, nil
	}
	return "", "", fmt.Errorf("found no source for version %s: name a checkout of Holdfast with --checkout", p.Version)
}

// isCached reports whether a path is in the module cache, where a module's directory has its version.
func isCached(place string) bool { return strings.Contains(filepath.ToSlash(place), module+"@v") }

// findCheckout returns the first checkout of Holdfast that contains one of the places, or "".
func findCheckout(places []string) string {
	for _, place := range places {
		for dir, _ := filepath.Abs(place); dir != filepath.Dir(dir); dir = filepath.Dir(dir) {
			if text, _ := os.ReadFile(filepath.Join(dir, "go.mod")); strings.HasPrefix(string(text), "module "+module+"\n") {
				return dir
			}
		}
	}
	return ""
}
