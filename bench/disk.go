package bench

import (
	"fmt"
	"os"
	"path/filepath"
	"time"
)

// makeDirectory makes a new directory in another one, or in the working directory. It
// refuses file systems in memory.
func makeDirectory(below string) (name string, err error) {
	if below == "" {
		if below, err = os.Getwd(); err != nil {
			return "", fmt.Errorf("find the working directory: %w", err)
		}
	}
	if inMemory(existing(below)) {
		return "", fmt.Errorf("%s is on a file system in memory, where a sync costs nothing: "+
			"name a directory on a disk with --data", below)
	}
	if err := os.MkdirAll(below, 0o755); err != nil {
		return "", fmt.Errorf("make the directory for the log: %w", err)
	}
	if name, err = os.MkdirTemp(below, "holdfast-bench-"); err != nil {
		return "", fmt.Errorf("make a directory for the log: %w", err)
	}
	return name, nil
}

// existing returns the directory, or its nearest parent that exists.
func existing(directory string) string {
	directory = filepath.Clean(directory)
	for {
		above := filepath.Dir(directory)
		if _, err := os.Stat(directory); err == nil || above == directory {
			return directory
		}
		directory = above
	}
}

// The file for measuring syncs is filled with zeros first, as segments of the log are.
const (
	probeFileBytes = 32 << 20
	probeHeader    = 128 // upper bound for the header of a frame
)

// probe measures the cost of a sync: it appends to a prepared file, with an fdatasync after
// each entry.
type probe struct {
	file   *os.File
	offset int64
	times  histogram
	cpu    time.Duration
}

func newProbe(directory string) (*probe, error) {
	file, err := os.Create(filepath.Join(directory, "fdatasync"))
	if err != nil {
		return nil, fmt.Errorf("create a file to measure syncs: %w", err)
	}
	p := &probe{file: file}
	zeros := make([]byte, 128<<10) // as for a log; larger writes leave larger pages, whose syncs cost more
	for offset := int64(0); offset < probeFileBytes && err == nil; offset += int64(len(zeros)) {
		_, err = file.WriteAt(zeros, offset)
	}
	if err == nil {
		err = file.Sync()
	}
	if err != nil {
		file.Close()
		return nil, fmt.Errorf("prepare a file to measure syncs: %w", err)
	}
	return p, nil
}

// run appends entries of a size for a time.
func (p *probe) run(size int, howLong time.Duration) error {
	entry := make([]byte, min(size+probeHeader, probeFileBytes/2))
	for i := range entry {
		entry[i] = byte(i)
	}
	before := usageNow()
	defer func() { p.cpu += usageNow().cpu - before.cpu }()
	for end := time.Now().Add(howLong); ; {
		began := time.Now()
		if err := p.append(entry); err != nil {
			return err
		}
		now := time.Now()
		p.times.add(now.Sub(began))
		if now.After(end) {
			return nil
		}
	}
}

// append writes an entry and syncs it.
func (p *probe) append(entry []byte) error {
	if p.offset+int64(len(entry)) > probeFileBytes {
		p.offset = 0
	}
	_, err := p.file.WriteAt(entry, p.offset)
	if err == nil {
		err = datasync(p.file)
	}
	if err != nil {
		return fmt.Errorf("measure syncs: %w", err)
	}
	p.offset += int64(len(entry))
	return nil
}

func (p *probe) close() { _ = p.file.Close() } // removeDirectory removes the file
