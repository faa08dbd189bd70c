package embedded

import (
	"slices"

	"github.com/holdfast-io/holdfast/host"
)

// FileReport describes a file of the manifest.
type FileReport struct {
	host.File
	Name      string
	DiskBytes int64
}

// VerifyWithProgress is Verify. After each file of the manifest, it calls progress with the bytes
// of the files that it has checked, and of all.
func VerifyWithProgress(dir string, progress func(done, total int64)) (Report, error) {
	return verifyWithProgress(osFS{}, dir, progress)
}

// verifySlices is how many slices Verify reads at once: about 1 MiB.
const verifySlices = 128

// files reads the files of a manifest, and checks that the log has the frames that it needs.
func (v *verifier) files(found manifestFile) {
	m := found.files
	v.report.HasManifest = m.exists()
	for _, c := range m.checkpoints {
		v.report.Checkpoints = append(v.report.Checkpoints, CheckpointReport{Checkpoint: c, Name: found.name})
		v.framesOf(c)
	}
	var done int64
	for _, stored := range m.files {
		v.report.Files = append(v.report.Files, FileReport{stored.File, fileName(v.config.Dir, stored.ID), stored.size})
		if err := v.file(stored); err != nil && !v.isReplaced(stored) {
			v.problem(err)
		}
		done += stored.size
		v.progress(done, m.filesBytes)
	}
}

// file reads all slices of a file.
func (v *verifier) file(stored storedFile) error {
	r, err := openFile(&v.config, stored)
	if err != nil {
		return err
	}
	defer r.release()
	for first := 0; first < stored.Slices && err == nil; first += verifySlices {
		_, err = r.read(nil, first, min(verifySlices, stored.Slices-first))
	}
	return err
}

// isReplaced reports whether a running process has published a manifest without a file. A long
// check meets many such files, so they must not cause another attempt.
func (v *verifier) isReplaced(stored storedFile) bool {
	if !v.report.Running {
		return false
	}
	if v.newer == nil || slices.Contains(v.newer.files, stored) {
		found, err := readManifest(&v.config)
		if err != nil {
			return false
		}
		v.newer = &found.files
	}
	return !slices.Contains(v.newer.files, stored)
}
