package embedded

import (
	"bytes"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// Names in the data directory.
const (
	lockName   = "LOCK"
	formatName = "FORMAT"
	marksName  = "MARKS"
)

const hostName = "embedded"

// smallFileBytesMax is the largest size of FORMAT and MARKS.
const smallFileBytesMax = 1 << 20

// formatText returns the content of the FORMAT file.
func formatText(identity host.Identity, reader int) []byte {
	return sumLine(fmt.Appendf(nil, "holdfast data directory\nformat %d\nreader %d\nhost %s\npartitions %d\n",
		reader, reader, hostName, identity.Partitions))
}

// sumLine appends a line with the checksum of all lines before it.
func sumLine(text []byte) []byte {
	return fmt.Appendf(text, "checksum %08x\n", crc32.Checksum(text, castagnoli))
}

// cutSumLine checks the line that sumLine has appended, and removes it.
func cutSumLine(text []byte) ([]byte, error) {
	at := bytes.LastIndex(bytes.TrimSuffix(text, []byte("\n")), []byte("\n")) + 1
	var sum uint32
	if _, err := fmt.Sscanf(string(text[at:]), "checksum %08x\n", &sum); err != nil {
		return nil, invalid("the last line has no checksum")
	}
	if sum != crc32.Checksum(text[:at], castagnoli) {
		return nil, invalid("the checksum in the last line does not match")
	}
	return text[:at], nil
}

// readFormat reads the identity in the FORMAT file. If there is no such file, the error
// is fs.ErrNotExist.
func readFormat(files FS, directory string) (host.Identity, error) {
	identity, _, err := readFormatFile(files, filepath.Join(directory, formatName))
	return identity, err
}

// readFormatFile returns the identity and the reader in a file of formatText.
func readFormatFile(files FS, name string) (_ host.Identity, reader int, _ error) {
	text, err := readSmall(files, name)
	if err != nil {
		return host.Identity{}, 0, err
	}
	lines, err := cutSumLine(text)
	if err != nil {
		return host.Identity{}, 0, corrupt(name, 0, "%w", err)
	}
	var format int
	var found string
	var identity host.Identity
	if _, err := fmt.Sscanf(string(lines), "holdfast data directory\nformat %d\nreader %d\nhost %s\npartitions %d\n",
		&format, &reader, &found, &identity.Partitions); err != nil && reader <= msg.FormatNewest {
		return host.Identity{}, 0, corrupt(name, 0, "the text is not that of a FORMAT file: %w", err)
	}
	if reader > msg.FormatNewest {
		return host.Identity{}, 0, newerFormat(name, format, reader, msg.FormatNewest)
	}
	if found != hostName {
		return host.Identity{}, 0, fmt.Errorf("%s: %w: the data is of host %q, this is host %q: choose another directory or that host",
			name, host.ErrIncompatible, found, hostName)
	}
	return identity, reader, nil
}

// newerFormat returns the error for a text file that this version cannot read.
func newerFormat(name string, format, reader, known int) error {
	return fmt.Errorf("%s: %w: format %d needs a program that reads format %d, this one reads up to %d: use the version of holdfast that wrote it",
		name, host.ErrIncompatible, format, reader, known)
}

// checkIdentity returns an error if the directory has another identity than the
// configuration.
func checkIdentity(directory string, found, wanted host.Identity) error {
	if found == wanted {
		return nil
	}
	return fmt.Errorf("%s: %w: the directory has %d partitions, the configuration %d: set %d, "+
		"or place the entities anew with holdfast repartition (docs/guide/how-to/moving.md)",
		filepath.Join(directory, formatName), host.ErrIncompatible, found.Partitions, wanted.Partitions, found.Partitions)
}

// readSmall reads a whole file of at most smallFileBytesMax bytes.
func readSmall(files FS, name string) ([]byte, error) {
	return readWhole(files, name, smallFileBytesMax)
}

// readWhole reads a whole file of at most bytesMax bytes.
func readWhole(files FS, name string, bytesMax int64) ([]byte, error) {
	f, err := files.OpenFile(name, os.O_RDONLY)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	size, err := f.Size()
	if err != nil {
		return nil, err
	}
	if size > bytesMax {
		return nil, corrupt(name, bytesMax, "the file has %d bytes, want at most %d", size, bytesMax)
	}
	b := make([]byte, size)
	n, err := f.ReadAt(b, 0)
	if err != nil && !errors.Is(err, io.EOF) {
		return nil, err
	}
	return b[:n], nil
}

// replaceFile writes the content to a new file, syncs it, and renames it to name. If it
// fails, renamed reports whether the name may refer to the new file already.
func replaceFile(files FS, name string, content []byte) (renamed bool, err error) {
	f, err := files.OpenFile(name+newSuffix, os.O_RDWR|os.O_CREATE|os.O_TRUNC)
	if err != nil {
		return false, err
	}
	_, err = f.WriteAt(content, 0)
	if err == nil {
		err = f.Datasync()
	}
	if err = errors.Join(err, f.Close()); err != nil {
		return false, err
	}
	if err := files.Rename(name+newSuffix, name); err != nil {
		return true, err
	}
	return true, files.SyncDir(filepath.Dir(name))
}

// isOwnName reports whether this host or the file system creates files of this name in
// a data directory.
func isOwnName(name string) bool {
	switch strings.TrimSuffix(name, newSuffix) {
	case lockName, formatName, marksName, transferName, logDirectory, checkpointDirectory, "lost+found":
		return true
	}
	return false
}

// checkEmpty returns an error unless a directory without FORMAT can become a data
// directory: it must be empty or contain only the files of an interrupted first start.
func checkEmpty(config *Config) error {
	files, directory := config.FS, config.Dir
	names, err := files.ReadDir(directory)
	if err != nil {
		return err
	}
	if slices.Contains(names, transferName) {
		return refuseTransferred(config)
	}
	for _, name := range copyNames {
		if slices.Contains(names, name) {
			return fmt.Errorf("%s: %w: it contains %q, so a restore has not finished: run it again, or delete the directory to start empty", directory, host.ErrIncompatible, name)
		}
	}
	for _, name := range names {
		if !isOwnName(name) {
			return fmt.Errorf("%s: %w: it is not a data directory and contains %q: choose an empty or a new directory",
				directory, host.ErrIncompatible, name)
		}
	}
	used, err := hasData(config)
	if err != nil {
		return err
	}
	if used {
		return missingFile(filepath.Join(directory, formatName), "the directory has a log or a checkpoint")
	}
	return nil
}

// hasData reports whether the directory has a frame or a checkpoint.
func hasData(config *Config) (bool, error) {
	found, err := readManifest(config)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return false, err
	}
	if len(found.checkpoints) > 0 || found.files.exists() {
		return true, nil
	}
	segments, err := readSegmentHeaders(config.FS, config.Dir)
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	if err != nil || len(segments) == 0 {
		return false, err
	}
	t, err := findTail(config, segments)
	return t.number > 0, err
}
