package main

import (
	"os"
	"path"
	"regexp"
	"slices"
	"strings"
)

// file is a file of the working tree. A setting, such as the version of Go, is a file without a name.
type file struct {
	references
	line     string // with its mode and the hash of its content
	name     string
	owner    string // the directory of its package, or ""
	document bool   // it concerns only its readers
	test     bool   // a test, or test data
}

// tree has the files of the repository. It finds imports in the source, because go list would need
// a run for each set of build tags and for each nested module.
type tree struct {
	module   string
	files    []*file
	packages map[string][]*file  // by directory
	embedded map[*file][]*file   // by the Go file that embeds them
	subjects map[string][]string // the lines of .ci/subjects
}

var (
	moduleLine       = regexp.MustCompile(`(?m)^module (\S+)`)
	localReplacement = regexp.MustCompile(`=> \./(\S+)`)
	scriptExtensions = []string{"", ".js", ".mjs", ".py", ".sh", ".ts"}
)

// readTree reads the files that the lines of "git ls-files --stage" name.
func readTree(listing string, subjects map[string][]string) (*tree, error) {
	t := &tree{packages: map[string][]*file{}, embedded: map[*file][]*file{}, subjects: subjects}
	var replacements []string
	for line := range strings.Lines(listing) {
		f := newFile(line)
		text, err := f.text()
		if err != nil {
			return nil, err
		}

		switch {
		case path.Ext(f.name) == ".go":
			f.references = parseReferences(text)
		case f.name == "go.mod" || f.name == "go.work":
			if match := moduleLine.FindStringSubmatch(text); match != nil {
				t.module = match[1]
			}
			for _, match := range localReplacement.FindAllStringSubmatch(text, -1) {
				replacements = append(replacements, match[1])
			}
		default:
			f.paths = upwardPaths(text)
		}

		t.files = append(t.files, f)
		if f.makesPackage() {
			t.packages[path.Dir(f.name)] = nil
		}
	}

	for _, f := range t.files {
		// Other modules import a replacement, so no import in this tree tells which tests link it.
		isReplacement := slices.ContainsFunc(replacements, func(dir string) bool { return isWithin(f.name, dir) })
		if owner := t.ownerOf(f.name); owner != "" && !isReplacement {
			f.owner = owner
			t.packages[owner] = append(t.packages[owner], f)
		}
		for _, pattern := range f.embeds {
			t.embedded[f] = append(t.embedded[f], t.matching(path.Join(path.Dir(f.name), pattern))...)
		}
	}
	return t, nil
}

func newFile(line string) *file {
	_, name, _ := strings.Cut(strings.TrimSuffix(line, "\n"), "\t")
	isData := hasDirectory(name, "testdata")
	isPage := path.Ext(name) == ".md" && !isData && !hasDirectory(name, "templates")
	isMeasurement := name == ".ci/costs" || isWithin(name, "bench/results")
	return &file{line: line, name: name, document: isPage || isMeasurement, test: isData || strings.HasSuffix(name, "_test.go")}
}

// text returns the content of a file that can refer to others, and "" for data and for links.
func (f *file) text() (string, error) {
	isRegular := strings.HasPrefix(f.line, "100")
	isSource := path.Ext(f.name) == ".go" || slices.Contains(scriptExtensions, path.Ext(f.name))
	if !isRegular || (!isSource && f.name != "go.mod" && f.name != "go.work") {
		return "", nil
	}
	text, err := os.ReadFile(f.name)
	return string(text), err
}

// makesPackage reports whether the file's directory is a package or a module. The programs in .ci are
// none, because they take part in every job.
func (f *file) makesPackage() bool {
	isGo := path.Ext(f.name) == ".go" || path.Base(f.name) == "go.mod"
	return isGo && !hasDirectory(f.name, "testdata") && !strings.HasPrefix(f.name, ".")
}

// ownerOf returns the nearest package at or above a path. The root has only its own Go files.
func (t *tree) ownerOf(name string) string {
	if path.Dir(name) == "." && path.Ext(name) == ".go" {
		return "."
	}
	for dir := name; dir != "."; dir = path.Dir(dir) {
		if _, ok := t.packages[dir]; ok {
			return dir
		}
	}
	return ""
}

// matching returns the files that match a pattern, or lie in a directory that does.
func (t *tree) matching(pattern string) (files []*file) {
	for _, f := range t.files {
		for name := f.name; name != "."; name = path.Dir(name) {
			if ok, _ := path.Match(pattern, name); ok {
				files = append(files, f)
				break
			}
		}
	}
	return files
}

func hasDirectory(name, base string) bool { return strings.Contains("/"+name, "/"+base+"/") }

func isWithin(name, dir string) bool { return name == dir || strings.HasPrefix(name, dir+"/") }
