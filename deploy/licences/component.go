package main

import (
	"bytes"
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

var (
	// legalName matches LICENSE-GO and NOTICE.txt, but neither notice_response.go nor the LICENSES.txt of an earlier run.
	legalName = regexp.MustCompile(`(?i)^((un)?licen[cs]e|copying|copyright|notices?|patents)([-.].*)?$`)

	// licencePath matches the licence of a whole component. Some packagers of Go move its own elsewhere,
	// but x/crypto within it has the same text.
	licencePath = regexp.MustCompile(`(?i)^((un)?licen[cs]e|copying)[^/]*$|^src/vendor/golang\.org/x/crypto/LICENSE$`)
)

// component is a module, or Go itself.
type component struct {
	name        string // with the version, if it has one
	root        string
	directories map[string]bool // of the linked packages and their parents, relative to root
}

// listedPackage is a package as "go list" prints it.
type listedPackage struct {
	Dir, Root string
	Module    *struct{ Path, Version string } // nil in the standard library
}

func (p listedPackage) componentName() string {
	if p.Module == nil {
		return "Go"
	}
	return strings.TrimSpace(p.Module.Path + " " + p.Module.Version)
}

// linked returns the components of the programs on any of the platforms, ordered by name.
func linked(platforms, programs []string) ([]*component, error) {
	components := map[string]*component{}
	for _, platform := range platforms {
		packages, err := list(platform, programs)
		if err != nil {
			return nil, fmt.Errorf("list the packages for %s: %w", platform, err)
		}
		for _, p := range packages {
			name := p.componentName()
			if components[name] == nil {
				components[name] = &component{name: name, root: p.Root, directories: map[string]bool{}}
			}
			if err := components[name].add(p.Dir); err != nil {
				return nil, err
			}
		}
	}
	return slices.SortedFunc(maps.Values(components), func(a, b *component) int { return strings.Compare(a.name, b.name) }), nil
}

// list returns the packages of the programs, with the settings of a release.
func list(platform string, programs []string) ([]listedPackage, error) {
	system, architecture, _ := strings.Cut(platform, "_")
	command := exec.Command("go", append([]string{"list", "-deps", "-json=Dir,Root,Module"}, programs...)...)
	command.Env = append(os.Environ(), "CGO_ENABLED=0", "GOWORK=off", "GOOS="+system, "GOARCH="+architecture)
	command.Stderr = stderr
	output, err := command.Output()
	if err != nil {
		return nil, err
	}
	var packages []listedPackage
	for decoder := json.NewDecoder(bytes.NewReader(output)); decoder.More(); {
		var p listedPackage
		if err := decoder.Decode(&p); err != nil {
			return nil, err
		}
		packages = append(packages, p)
	}
	return packages, nil
}

// add notes the directory of a package, and its parents up to the root.
func (c *component) add(directory string) error {
	relative, err := filepath.Rel(c.root, directory)
	if err != nil {
		return fmt.Errorf("locate a package of %s: %w", c.name, err)
	}
	for !c.directories[relative] { // the parent of "." is "."
		c.directories[relative] = true
		relative = filepath.Dir(relative)
	}
	return nil
}

// legalFiles returns the paths of the licences and notices, relative to the root.
func (c *component) legalFiles() ([]string, error) {
	var files []string
	for _, directory := range slices.Sorted(maps.Keys(c.directories)) {
		entries, err := os.ReadDir(filepath.Join(c.root, directory))
		if err != nil {
			return nil, err
		}
		for _, entry := range entries {
			if name := entry.Name(); !entry.IsDir() && legalName.MatchString(name) && filepath.Ext(name) != ".go" {
				files = append(files, filepath.ToSlash(filepath.Join(directory, name)))
			}
		}
	}
	if !slices.ContainsFunc(files, licencePath.MatchString) {
		return nil, fmt.Errorf("%s has no licence file in %s: use a version that has one", c.name, c.root)
	}
	return files, nil
}
