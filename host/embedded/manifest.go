package embedded

import (
	"bytes"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// Names in the data directory.
const (
	checkpointDirectory = "checkpoints"
	manifestName        = "MANIFEST"
	checkpointSuffix    = ".checkpoint"
)

// published is a line of the manifest.
type published struct {
	host.Checkpoint
	checkpointFile
}

// manifest holds the current checkpoints. Its file is replaced as a whole.
type manifest map[msg.Partition]published

// checkpointName returns the path of a checkpoint file.
func checkpointName(directory string, p msg.Partition, sequence uint64) string {
	return filepath.Join(directory, checkpointDirectory, fmt.Sprintf("%04d-%d%s", p, sequence, checkpointSuffix))
}

// isCheckpoint reports whether a file name is that of a checkpoint.
func isCheckpoint(name string) bool { return strings.HasSuffix(name, checkpointSuffix) }

const (
	manifestHead  = "holdfast checkpoints\n"
	manifestVerb  = "format %d\nreader %d\n"
	manifestEntry = "partition %d start %d end %d frame %d bytes %d file %d slices %d sum %08x"
)

// sorted returns the checkpoints in the order of their partitions.
func (m manifest) sorted() []published {
	list := make([]published, 0, len(m))
	for _, p := range slices.Sorted(maps.Keys(m)) {
		list = append(list, m[p])
	}
	return list
}

// encode returns the content of the manifest file.
func (m manifest) encode() []byte {
	text := fmt.Appendf(nil, manifestHead+manifestVerb, formatVersion, readerVersion)
	for _, c := range m.sorted() {
		text = fmt.Appendf(text, manifestEntry+"\n",
			c.Partition, c.Start, c.End, c.Frame, c.Bytes, c.sequence, c.slices, c.checksum)
	}
	return sumLine(text)
}

// manifestFile is the manifest of a directory. It has either checkpoints or files.
type manifestFile struct {
	name        string
	text        []byte
	checkpoints manifest
	files       fileManifest
}

// readManifest reads the manifest file. It sets the name also if it fails.
func readManifest(config *Config) (m manifestFile, err error) {
	m.name = filepath.Join(config.Dir, checkpointDirectory, manifestName)
	if m.text, err = readWhole(config.FS, m.name, manifestBytesMax); err != nil {
		return m, err
	}
	if bytes.HasPrefix(m.text, fileManifestHead()) {
		m.files, err = decodeFileManifest(m.name, m.text)
	} else {
		m.checkpoints, err = decodeManifest(m.name, m.text)
	}
	return m, err
}

// decodeManifest decodes the content of the manifest file.
func decodeManifest(name string, text []byte) (manifest, error) {
	lines, err := cutSumLine(text)
	if err != nil {
		return nil, corrupt(name, 0, "%w", err)
	}
	body, ok := bytes.CutPrefix(lines, []byte(manifestHead))
	var format, reader int
	if _, err := fmt.Sscanf(string(body), manifestVerb, &format, &reader); !ok || err != nil {
		return nil, corrupt(name, 0, "the text is not that of a manifest")
	}
	if reader > formatVersion {
		return nil, newerFormat(name, format, reader, msg.FormatNewest)
	}
	m := make(manifest)
	entries := strings.Split(strings.TrimSuffix(string(body), "\n"), "\n")[2:]
	for _, line := range entries {
		entry, err := decodeManifestEntry(line)
		if err != nil {
			return nil, corrupt(name, 0, "line %s: %w", strconv.Quote(line), err)
		}
		m[entry.Partition] = entry
	}
	return m, nil
}

// decodeManifestEntry decodes a line of the manifest.
func decodeManifestEntry(line string) (published, error) {
	var c published
	_, err := fmt.Sscanf(line, manifestEntry,
		&c.Partition, &c.Start, &c.End, &c.Frame, &c.Bytes, &c.sequence, &c.slices, &c.checksum)
	return c, err
}
