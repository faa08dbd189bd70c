package embedded

// Goal: the conformance suite reports a disk whose syncs do nothing, wherever this
// package needs them. Method: the case that must fail stands beside each lie.

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/host/hosttest"
)

// lying is a disk that does not sync some names: a file only the first times after
// it was opened, a directory never.
type lying struct {
	FS
	skips  func(name string) bool
	honest int // syncs of an open file that work
}

type lyingFile struct {
	File
	skip   bool
	honest int
}

func (l lying) OpenFile(name string, flag int) (File, error) {
	f, err := l.FS.OpenFile(name, flag)
	if err != nil {
		return nil, err
	}
	return &lyingFile{f, l.skips(filepath.Base(name)), l.honest}, nil
}

func (l lying) SyncDir(name string) error {
	if l.skips(filepath.Base(name)) {
		return nil
	}
	return l.FS.SyncDir(name)
}

func (f *lyingFile) Datasync() error {
	if f.honest--; f.skip && f.honest < 0 {
		return nil
	}
	return f.File.Datasync()
}

// lyingHarness opens hosts on disks that do not sync names with the suffix,
// except for the first times that a file is open.
func lyingHarness(suffix string, honest int) hosttest.Harness {
	h := harness()
	h.Open = func(d *hosttest.Data) (host.Host, error) {
		config := configOf(d)
		config.FS = lying{config.FS, func(name string) bool { return strings.HasSuffix(name, suffix) }, honest}
		opened, err := Open(config)
		if err != nil {
			return nil, err
		}
		return opened, nil
	}
	return h
}

// Names of cases of the suite.
const (
	tornAtEveryByte   = "a frame torn at every byte is cut off, and the log goes on"
	anyPages          = "a power cut that keeps any pages of an unsynced frame leaves it whole or takes it"
	readThenCut       = "what was read after a crash survives a power cut"
	histories         = "random histories with crashes and power cuts keep every promise"
	blankPages        = "a page of zeros anywhere in the log is reported or harmless"
	damageSealed      = "a flipped bit anywhere in a sealed log is reported or harmless"
	failedSync        = "a failed sync poisons the log for good"
	atomicPublication = "a publication is atomic wherever the process dies and the power is cut"
	atomicManifest    = "a manifest is atomic wherever the process dies and the power is cut"
	earlierLap        = "frames of an earlier lap are never accepted"
	dyingClose        = "closing may die at any point"
	dyingNew          = "a new directory may die at any point of its making"
	oldEpoch          = "an older epoch is refused"
	fullDisk          = "a full disk refuses new work in time, and takes it when there is room"
	marksOutlive      = "marks outlive a crash and not an orderly end"
)

// reported checks that each of the named cases of the suite fails.
func reported(t *testing.T, mistake string, h hosttest.Harness, names ...string) {
	t.Helper()
	cases := map[string]hosttest.Case{}
	for _, c := range hosttest.Cases() {
		cases[c.Name] = c
	}
	for _, name := range names {
		c, ok := cases[name]
		if !ok {
			t.Fatalf("the suite has no case %q", name)
		}
		message, failed := hosttest.Fails(c, h)
		if !failed {
			t.Errorf("%s: the case %q does not report it", mistake, name)
			continue
		}
		t.Logf("%s: %.200s", mistake, message)
	}
}

func TestSuiteReportsDisksThatDoNotSync(t *testing.T) {
	for _, lie := range []struct {
		unsynced string
		suffix   string
		honest   int
		names    []string
	}{
		{"frames", spareSuffix, 1, []string{anyPages, histories}},
		{"a segment before it gets its name", spareSuffix, 0, []string{anyPages, histories}},
		{"the names in the log directory", logDirectory, 0, []string{histories}},
		{"checkpoints", checkpointSuffix, 0, []string{atomicPublication}},
		{"the manifest before it gets its name", manifestName + newSuffix, 0, []string{atomicPublication}},
		{"the names of checkpoints", checkpointDirectory, 0, []string{atomicPublication, atomicManifest}},
		{"a file before it gets its name", checkpointSuffix + ".1" + newSuffix, 0, []string{atomicManifest}},
		{"the names in the data directory", "data", 0, []string{dyingNew}},
	} {
		reported(t, "not synced: "+lie.unsynced, lyingHarness(lie.suffix, lie.honest), lie.names...)
	}
}
