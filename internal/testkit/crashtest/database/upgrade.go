package database

import (
	"bytes"
	"cmp"
	"context"
	"os"
	"path/filepath"
	"strconv"
)

// UpgradeVariable names the directory with the programs to which Upgrade upgrades. Without it, the version stays.
const UpgradeVariable = "HOLDFAST_POSTGRES_UPGRADE"

// SwitchTimeline restarts the server on its next timeline, as a switchover to a standby would.
func (s *Server) SwitchTimeline(ctx context.Context) error {
	s.Stop()
	signal := filepath.Join(s.data(), "standby.signal")
	if err := os.WriteFile(signal, nil, 0o600); err != nil {
		return err
	}
	if err := s.own(signal); err != nil {
		return err
	}
	if err := s.Start(ctx); err != nil {
		return err
	}
	return s.Promote()
}

// own gives a file to the user of the server.
func (s *Server) own(path string) error {
	if s.credential == nil {
		return nil
	}
	return os.Chown(path, int(s.credential.Uid), int(s.credential.Gid))
}

// Upgrade replaces the data of another server with the result of pg_upgrade. It leaves both servers stopped, and either
// can be started.
func (s *Server) Upgrade(to *Server) error {
	s.Stop()
	to.Stop()
	if err := os.RemoveAll(to.data()); err != nil {
		return err
	}

	to.programs = cmp.Or(os.Getenv(UpgradeVariable), s.programs)
	if err := to.run("initdb", "--username=holdfast", "--auth=trust", "--encoding=UTF8", "--locale=C", "--no-sync", "--data-checksums", to.data()); err != nil {
		return err
	}

	// Both servers must agree on checksums, whose default depends on the version. The check fails if they are off.
	if s.run("pg_checksums", "--check", s.data()) != nil {
		if err := to.run("pg_checksums", "--disable", "--no-sync", to.data()); err != nil {
			return err
		}
	}
	return to.run("pg_upgrade", "--username=holdfast", "--old-options=-c fsync=off",
		"--old-bindir", s.programs, "--old-datadir", s.data(), "--old-port", strconv.Itoa(s.port.Number()),
		"--new-bindir", to.programs, "--new-datadir", to.data(), "--new-port", strconv.Itoa(to.port.Number()))
}

// SwapAddresses exchanges the addresses of two stopped servers.
func (s *Server) SwapAddresses(other *Server) { s.port, other.port = other.port, s.port }

// CopyTo restores a dump of the database, with its owners, on another server. The options are for pg_dump.
func (s *Server) CopyTo(to *Server, options ...string) error {
	file := filepath.Join(to.dir, "dump")
	if s.programs != to.programs {
		return s.copyAsScript(to, file, options)
	}
	if err := s.run("pg_dump", append(options, "--format=custom", "--no-sync", "--file", file, s.URL())...); err != nil {
		return err
	}
	return to.run("pg_restore", "--clean", "--if-exists", "--dbname", to.URL(), file)
}

// copyAsScript is CopyTo between two versions. An earlier one reads neither the archive of a later one, nor all its settings.
func (s *Server) copyAsScript(to *Server, file string, options []string) error {
	if err := s.run("pg_dump", append(options, "--clean", "--if-exists", "--no-sync", "--file", file, s.URL())...); err != nil {
		return err
	}
	script, err := os.ReadFile(file)
	if err != nil {
		return err
	}

	script = bytes.Replace(script, []byte("SET transaction_timeout = 0;\n"), nil, 1)
	if err := os.WriteFile(file, script, 0o600); err != nil {
		return err
	}
	return s.run("psql", "--no-psqlrc", "--set=ON_ERROR_STOP=1", "--file", file, to.URL())
}

// Log returns all that the server has logged.
func (s *Server) Log() string { return s.output.String() }
