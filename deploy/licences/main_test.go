//go:build integration

package main

import (
	"os"
	"strings"
	"testing"
	"testing/fstest"
)

// enterProgram changes to a new module whose program links another module, but only on macOS.
func enterProgram(t *testing.T) {
	t.Helper()
	files := fstest.MapFS{}
	for name, text := range map[string]string{
		"go.mod":                  "module example.com/shop\ngo 1.26\nrequire example.com/mac v1.2.3\nreplace example.com/mac => ./mac\n",
		"LICENSE":                 "terms of the shop",
		"main.go":                 "package main\nfunc main() {}",
		"main_darwin.go":          "package main\nimport _ \"example.com/mac/fork/used\"",
		"mac/go.mod":              "module example.com/mac",
		"mac/License.md":          "terms of the module",
		"mac/NOTICE":              "notice of the module",
		"mac/fork/LICENSE-GO":     "terms of the fork",
		"mac/fork/used/notice.go": "package used // unwanted",
		"mac/unused/LICENSE":      "unwanted",
	} {
		files[name] = &fstest.MapFile{Data: []byte(text)}
	}
	t.Chdir(t.TempDir())
	if err := os.CopyFS(".", files); err != nil {
		t.Fatal(err)
	}
}

func generate(t *testing.T) string {
	t.Helper()
	if err := write("LICENSES.txt", []string{"linux_amd64", "darwin_arm64"}, []string{"."}); err != nil {
		t.Fatal(err)
	}
	text, err := os.ReadFile("LICENSES.txt")
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

func TestFileHasTheTextsOfAllLinkedCode(t *testing.T) {
	enterProgram(t)
	text := generate(t)
	for _, want := range []string{
		"Go: LICENSE", "terms of the shop", "example.com/mac v1.2.3: License.md", "terms of the module", "notice of the module", "terms of the fork",
	} {
		if count := strings.Count(text, want); count != 1 {
			t.Errorf("the file has %q %d times, want once", want, count)
		}
	}
	if strings.Contains(text, "unwanted") {
		t.Errorf("the file has source code, or the licence of a package that is not linked:\n%s", text)
	}
	if generate(t) != text {
		t.Error("a second run gives another file")
	}
}

func TestModuleWithoutALicenceFailsTheRelease(t *testing.T) {
	enterProgram(t)
	if err := os.Remove("mac/License.md"); err != nil {
		t.Fatal(err)
	}
	err := write("LICENSES.txt", []string{"darwin_arm64"}, []string{"."})
	if want := "example.com/mac v1.2.3 has no licence file"; err == nil || !strings.Contains(err.Error(), want) {
		t.Errorf("got the error %v, want %q", err, want)
	}
	if _, err := os.Stat("LICENSES.txt"); err == nil {
		t.Error("the file was written")
	}
}
