package scaffold

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

func TestEachProjectIgnoresTheSecretsOfTheGuide(t *testing.T) {
	for _, template := range []Template{Entity, Workflow, Cloudstate, KAR, TypeScript, Python} {
		p := Project{Dir: filepath.Join(t.TempDir(), "shop"), Template: template, Version: "v0.1.0"}
		if _, err := p.Write(); err != nil {
			t.Fatal(err)
		}
		text, err := os.ReadFile(filepath.Join(p.Dir, ".gitignore"))
		for _, line := range []string{"/keys", "/services.pem", "/key.pem", "/tokens", "/holdfast-data/", "!/keys/"} {
			if !slices.Contains(strings.Fields(string(text)), line) {
				t.Errorf("%s: got %q and %v, want the line %s", template, text, err, line)
			}
		}
	}
}
