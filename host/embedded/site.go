package embedded

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path/filepath"

	"github.com/holdfast-io/holdfast/host"
)

// A directory is live while it has FORMAT. Otherwise TRANSFER has the reason. So also versions
// that do not know transfers refuse a directory that is incoming or moved.
const (
	transferName       = "TRANSFER"
	formatIncomingName = "FORMAT.incoming" // has the reader of incoming data, if that was raised
	formatMovedName    = "FORMAT.moved"
	transferText       = "holdfast transfer\nstage %s\nid %s\npeer %q\npartitions %d\ngroups %d\n"
)

// Site is a locked data directory that is the source or the target of a transfer.
type Site struct {
	config Config
	lock   io.Closer
}

var _ host.Site = (*Site)(nil)

// OpenSite locks a directory, which it creates if it does not exist. It ignores Config.Identity.
// The error is host.ErrInUse if a server runs.
func OpenSite(config Config) (s *Site, err error) {
	s = &Site{config: config.withDefaults()}
	if err = s.config.FS.MkdirAll(config.Dir); err == nil {
		s.lock, err = lockDirectory(&s.config)
	}
	if err != nil {
		return nil, fmt.Errorf("open data directory %s: %w", config.Dir, withRemedy(err))
	}
	return s, nil
}

// Close unlocks the directory.
func (s *Site) Close() error { return s.lock.Close() }

// Name implements host.Site.
func (s *Site) Name() string { return s.config.Dir }

func (s *Site) path(name string) string { return filepath.Join(s.config.Dir, name) }

// Transfer implements host.Site. It first makes the last change durable, which a killed process
// may have left in the cache.
func (s *Site) Transfer(context.Context) (host.Transfer, error) {
	if err := s.config.FS.SyncDir(s.config.Dir); err != nil {
		return host.Transfer{}, err
	}
	t, err := readTransfer(&s.config)
	if err != nil {
		return t, err
	}
	switch _, live, err := identityOf(s.config.FS, s.config.Dir); {
	case err != nil:
		return t, err
	case live:
		t.Stage = host.StageLive
	case t.Stage == host.StageEmpty:
		return t, checkEmpty(&s.config)
	case t.Stage == host.StageLive:
		return t, refuseTransferred(&s.config)
	}
	return t, nil
}

// readTransfer returns the entry in TRANSFER, or the zero value if there is no such file.
func readTransfer(config *Config) (t host.Transfer, err error) {
	name := filepath.Join(config.Dir, transferName)
	text, err := readSmall(config.FS, name)
	if errors.Is(err, fs.ErrNotExist) {
		return t, nil
	}
	if err != nil {
		return t, err
	}
	if text, err = cutSumLine(text); err == nil {
		_, err = fmt.Sscanf(string(text), transferText, &t.Stage, &t.ID, &t.Peer, &t.Partitions, &t.Groups)
	}
	if err != nil {
		return t, corrupt(name, 0, "%w", err)
	}
	return t, nil
}

func (s *Site) writeTransfer(stage host.Stage, t host.Transfer) error {
	_, err := replaceFile(s.config.FS, s.path(transferName), sumLine(fmt.Appendf(nil, transferText, stage, t.ID, t.Peer, t.Partitions, t.Groups)))
	return err
}

// refuseTransferred returns the error for a directory that has TRANSFER and no FORMAT.
func refuseTransferred(config *Config) error {
	t, err := readTransfer(config)
	if err != nil {
		return err
	}
	if err := t.Refuse(); err != nil {
		return err
	}
	return missingFile(filepath.Join(config.Dir, formatName), "the directory has exported data")
}

// Hosts implements host.Site.
func (s *Site) Hosts(ctx context.Context) ([]host.Host, error) {
	t, err := s.Transfer(ctx)
	if err != nil {
		return nil, err
	}
	h := s.newHost(host.Identity{Partitions: t.Partitions})
	if t.Stage == host.StageIncoming {
		err = h.readIncomingFormat()
	} else {
		h.config.Identity, err = h.readFormat(formatName)
	}
	if err != nil {
		return nil, err
	}
	h.recovered.New = t.Stage == host.StageIncoming // it may have no log yet
	if err := h.openParts(); err != nil {
		h.closeParts()
		return nil, withRemedy(err)
	}
	return []host.Host{h}, nil
}

// readIncomingFormat is readFormat for a directory that must not have FORMAT yet.
func (h *Host) readIncomingFormat() error {
	if _, err := h.readFormat(formatIncomingName); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

// newHost returns a host that works under the lock of the site.
func (s *Site) newHost(identity host.Identity) *Host {
	h := &Host{config: s.config, lock: io.NopCloser(nil)}
	h.config.Identity = identity
	return h
}

// Begin implements host.Site. It writes an empty manifest, so that the next Hosts removes the
// checkpoints of an interrupted transfer.
func (s *Site) Begin(ctx context.Context, t host.Transfer) error {
	h := s.newHost(host.Identity{Partitions: t.Partitions})
	found, err := s.Transfer(ctx)
	if err := errors.Join(err, h.config.Validate()); err != nil {
		return err
	}
	if !found.Accepts(t.Peer) {
		return fmt.Errorf("%w: the directory is not empty", host.ErrIncompatible)
	}
	if err := s.writeTransfer(host.StageIncoming, t); err != nil {
		return err
	}
	return errors.Join(h.createLayout(), s.config.FS.SyncDir(filepath.Dir(s.config.Dir)))
}

// Finish implements host.Site.
func (s *Site) Finish(ctx context.Context, t host.Transfer) error {
	found, err := s.Transfer(ctx)
	if err != nil {
		return err
	}
	if err := found.Awaits(t.ID); err != nil {
		return err
	}
	h := s.newHost(host.Identity{Partitions: found.Partitions})
	if err := h.readIncomingFormat(); err != nil {
		return err
	}
	if err := writeFormat(s.config.FS, s.config.Dir, h.config.Identity, h.format.Reader()); err != nil {
		return err
	}
	if h.format.Reader() > readerVersion {
		_ = s.config.FS.Remove(s.path(formatIncomingName)) // it has no meaning beside FORMAT
	}
	return s.writeTransfer(host.StageLive, found) // from now on, a missing FORMAT is damage
}

// Retire implements host.Site.
func (s *Site) Retire(_ context.Context, t host.Transfer) error {
	if err := s.writeTransfer(host.StageMoved, t); err != nil {
		return err
	}
	if err := s.config.FS.Rename(s.path(formatName), s.path(formatMovedName)); err != nil {
		return err
	}
	return s.config.FS.SyncDir(s.config.Dir)
}
