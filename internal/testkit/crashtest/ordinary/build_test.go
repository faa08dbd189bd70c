//go:build integration

package ordinary

import (
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/holdfast-io/holdfast/internal/testkit/releasetest"
)

const shopProgram = "./shop/program"

// build is the shop with one version of Holdfast. The customers always use the client of this tree.
type build struct {
	name, program string
}

func buildShop(t *testing.T) build {
	b := build{name: "tree", program: filepath.Join(t.TempDir(), "shop")}
	command := exec.CommandContext(t.Context(), "go", "build", "-trimpath", "-buildvcs=false", "-o", b.program, shopProgram)
	if output, err := command.CombinedOutput(); err != nil {
		t.Fatalf("%v: %v\n%s", command, err, output)
	}
	return b
}

// buildOldShop builds today's shop with the last release.
func buildOldShop(t *testing.T) build {
	return build{name: releasetest.Version, program: releasetest.Build(t, shopProgram)}
}
