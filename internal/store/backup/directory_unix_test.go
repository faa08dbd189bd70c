//go:build unix

package backup

import (
	"errors"
	"os"
	"syscall"
	"testing"

	"github.com/holdfast-io/holdfast/host/embedded"
)

func TestFinishedCopyStaysIfALookIntoItFails(t *testing.T) {
	site, err := embedded.OpenSite(dataConfig(t.TempDir(), 0))
	if err != nil {
		t.Fatal(err)
	}
	defer site.Close()
	d := directory{site}
	// A link to itself makes each look fail, also for root.
	if err := os.Symlink(finishedName, d.path(finishedName)); err != nil {
		t.Fatal(err)
	}

	if err := d.settle(); !errors.Is(err, syscall.ELOOP) {
		t.Errorf("got %v, want the error of the look", err)
	}
	if _, err := os.Lstat(d.path(finishedName)); err != nil {
		t.Errorf("got %v, want the copy in its place", err)
	}
}
