package scaffold

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// .ci/release builds and tests the projects.
func TestOnlyAnUnreleasedBuildReplacesTheModule(t *testing.T) {
	for version, replaces := range map[string]bool{"v0.1.0": false, "devel": true, "v0.0.0-20261225080000-0123456789ab": true} {
		p := Project{Dir: filepath.Join(t.TempDir(), "shop"), Version: version}
		_, err := p.Write()
		text, _ := os.ReadFile(filepath.Join(p.Dir, "go.mod"))
		if err != nil || strings.Contains(string(text), "replace") != replaces {
			t.Errorf("%s: got %v and %s", version, err, text)
		}
		if _, err := p.Write(); err == nil {
			t.Error("an existing project was overwritten")
		}
	}
}
