package embedded

import (
	"bytes"
	"encoding/base64"
	"fmt"
	"slices"
	"strings"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// manifestBytesMax bounds the memory for reading a manifest. A file takes about 300 bytes of it,
// so it is enough for several terabytes of state.
const manifestBytesMax = 256 << 20

// The lines of a manifest of files.
const (
	partitionLine = "partition %d start %d end %d frame %d\n"
	fileLine      = "file %d-%x slices %d bytes %d size %d\n"
	contentPrefix = "content "
)

// fileManifest is a host.Manifest with the sizes of its files. It never changes once it is current.
type fileManifest struct {
	bytes       []byte
	checkpoints []host.Checkpoint
	files       []storedFile

	filesBytes int64 // on the disk
	textBytes  int64 // of the manifest file
}

func (m *fileManifest) exists() bool { return len(m.bytes) > 0 }

func (m *fileManifest) addFile(stored storedFile) {
	m.files = append(m.files, stored)
	m.filesBytes += stored.size
}

// manifest returns a copy for a caller.
func (m *fileManifest) manifest() host.Manifest {
	copied := host.Manifest{Bytes: bytes.Clone(m.bytes), Checkpoints: slices.Clone(m.checkpoints)}
	for _, stored := range m.files {
		copied.Files = append(copied.Files, stored.File)
	}
	return copied
}

// newestFrame returns the highest Frame of the checkpoints; 0 if there is none.
func (m *fileManifest) newestFrame() (number msg.FrameNumber) {
	for _, c := range m.checkpoints {
		number = max(number, c.Frame)
	}
	return number
}

// fileManifestHead returns the first lines of a manifest of files.
func fileManifestHead() []byte {
	return fmt.Appendf(nil, manifestHead+manifestVerb, msg.FormatRows, msg.FormatRows)
}

// encode returns the content of the manifest file.
func (m *fileManifest) encode() []byte {
	text := fileManifestHead()
	for _, c := range m.checkpoints {
		text = fmt.Appendf(text, partitionLine, c.Partition, c.Start, c.End, c.Frame)
	}
	for _, f := range m.files {
		text = fmt.Appendf(text, fileLine, f.ID.Epoch, f.ID.Random, f.Slices, f.Bytes, f.size)
	}
	text = base64.StdEncoding.AppendEncode(append(text, contentPrefix...), m.bytes)
	return sumLine(append(text, '\n'))
}

// decodeFileManifest decodes a manifest file that begins with fileManifestHead.
func decodeFileManifest(name string, text []byte) (fileManifest, error) {
	lines, err := cutSumLine(text)
	if err != nil {
		return fileManifest{}, corrupt(name, 0, "%w", err)
	}
	m := fileManifest{textBytes: int64(len(text))}
	for line := range strings.Lines(string(bytes.TrimPrefix(lines, fileManifestHead()))) {
		if err := m.decodeLine(line); err != nil {
			return fileManifest{}, corrupt(name, 0, "line %.100q: %w", line, err)
		}
	}
	if !m.exists() {
		return fileManifest{}, corrupt(name, 0, "the manifest has no content")
	}
	return m, nil
}

// decodeLine adds a line to the manifest.
func (m *fileManifest) decodeLine(line string) (err error) {
	if content, ok := strings.CutPrefix(line, contentPrefix); ok {
		m.bytes, err = base64.StdEncoding.DecodeString(content)
		return err
	}
	if strings.HasPrefix(line, "partition ") {
		var c host.Checkpoint
		_, err = fmt.Sscanf(line, partitionLine, &c.Partition, &c.Start, &c.End, &c.Frame)
		m.checkpoints = append(m.checkpoints, c)
		return err
	}
	var f storedFile
	var random []byte
	_, err = fmt.Sscanf(line, fileLine, &f.ID.Epoch, &random, &f.Slices, &f.Bytes, &f.size)
	copy(f.ID.Random[:], random)
	m.addFile(f)
	return err
}
