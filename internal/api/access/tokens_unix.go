//go:build unix

package access

import (
	"errors"
	"os"
	"syscall"
)

// forbiddenMode lets the group read, because Kubernetes and systemd hand over secrets in this way.
const forbiddenMode = 0o027

// keepOwner gives a new file the owner and mode of the old one. Otherwise a change by root would
// lock the server out.
func keepOwner(next *os.File, old string) error {
	info, err := os.Stat(old)
	if err != nil {
		return err
	}
	owner := info.Sys().(*syscall.Stat_t)
	return errors.Join(next.Chown(int(owner.Uid), int(owner.Gid)), next.Chmod(info.Mode()))
}

func syncDirectory(name string) error {
	dir, err := os.Open(name)
	if err != nil {
		return err
	}
	return errors.Join(dir.Sync(), dir.Close())
}
