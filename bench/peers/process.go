//go:build linux

package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"runtime/debug"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/holdfast-io/holdfast/internal/base/launcher"
	"github.com/holdfast-io/holdfast/internal/base/ports"
	"github.com/holdfast-io/holdfast/internal/testkit/faulttest"
)

// serveVariable names the system whose function serve this program runs.
const serveVariable = "HOLDFAST_PEERS_SERVE"

const (
	pollInterval = 2 * time.Millisecond // the precision of the time of a restart
	stopGrace    = 10 * time.Second
	cpuTick      = 10 * time.Millisecond // USER_HZ, the unit of /proc/PID/stat
	outputLines  = 10                    // of a system that failed
)

// site is a system during one turn.
type site struct {
	system    *system
	program   string
	directory string
	cache     string
	callers   int        // the largest number
	addresses [10]string // free ports on loopback; Temporal with Nexus and its database need ten
	reserved  [10]ports.Port
	database  string // the address of PostgreSQL, if the system has one
	restarted bool

	proxy *faulttest.Proxy // nil unless the database is distant

	output     *os.File
	processes  []*launcher.Process
	connection *connection
}

// makeData creates a temporary directory on a disk.
func makeData(below string) (string, error) {
	below, err := filepath.Abs(below)
	if err == nil {
		err = os.MkdirAll(below, 0o755)
	}
	var stat unix.Statfs_t
	if err == nil {
		err = unix.Statfs(below, &stat)
	}
	if err != nil {
		return "", fmt.Errorf("make the data directory: %w: name another with --data", err)
	}
	if kind := uint32(stat.Type); kind == unix.TMPFS_MAGIC || kind == unix.RAMFS_MAGIC {
		return "", fmt.Errorf("%s is in memory, where a sync costs nothing: name a directory on a disk with --data", below)
	}
	data, err := os.MkdirTemp(below, "holdfast-bench-")
	if err != nil {
		return "", err
	}
	return data, os.Chmod(data, 0o711) // PostgreSQL may run as another user
}

func (s *site) create() (err error) {
	for i := range s.reserved {
		if s.reserved[i], err = ports.Reserve(); err != nil {
			return err
		}
		s.addresses[i] = s.reserved[i].Address()
	}
	if err := os.Mkdir(s.directory, 0o755); err != nil {
		return err
	}
	s.output, err = os.Create(filepath.Join(s.directory, "output"))
	return err
}

func port(address string) string { return address[strings.LastIndex(address, ":")+1:] }

// launch starts a process that ends with this one.
func (s *site) launch(c launcher.Config) error {
	c.Stdout, c.Stderr, c.OwnGroup = s.output, s.output, true
	p, err := launcher.Start(c)
	if err == nil {
		s.processes = append(s.processes, p)
	}
	return err
}

// startSelf runs the system's function serve in a process.
func (s *site) startSelf(arguments ...string) error {
	return s.launch(launcher.Config{Command: launcher.Self(arguments...), Environment: []string{serveVariable + "=" + s.system.name}})
}

// await repeats a function until it succeeds, a process ends, or ctx does.
func (s *site) await(ctx context.Context, try func() error) error {
	for {
		err := try()
		if err == nil || ctx.Err() != nil {
			return err
		}
		for _, p := range s.processes {
			select {
			case <-p.Exited():
				return fmt.Errorf("a process ended with code %d: %w", p.Code(), err)
			default:
			}
		}
		time.Sleep(pollInterval)
	}
}

func (s *site) awaitPort(ctx context.Context, address string) error {
	return s.await(ctx, func() error {
		conn, err := new(net.Dialer).DialContext(ctx, "tcp", address)
		if err != nil {
			return err
		}
		return conn.Close()
	})
}

// kill sends SIGKILL to the processes and their descendants, and waits for their end.
func (s *site) kill() {
	all := family()[1:]
	for _, p := range all {
		_ = syscall.Kill(p.id, syscall.SIGKILL) // it may have ended
	}
	for _, p := range s.processes {
		<-p.Exited()
	}
	s.processes = nil
	end := time.Now().Add(stopGrace)
	for _, p := range all {
		for readProcess(p.id).alive && time.Now().Before(end) {
			time.Sleep(pollInterval)
		}
	}
}

func (s *site) disconnect() {
	if s.connection != nil {
		s.connection.close()
		if database := s.connection.database; database != nil {
			_ = database.Close(context.Background()) // the server may have been killed
		}
		s.connection = nil
	}
}

// remove ends the processes and deletes the data.
func (s *site) remove() error {
	s.disconnect()
	if filepath.Base(s.program) == "postgres" && len(s.processes) > 0 { // SIGKILL would leave its shared memory behind
		_ = syscall.Kill(s.processes[0].Pid(), syscall.SIGQUIT) // it may have ended
		select {
		case <-s.processes[0].Exited():
		case <-time.After(stopGrace):
		}
	}
	s.kill()
	if s.proxy != nil {
		s.proxy.Close()
	}
	for _, p := range s.reserved {
		p.Release()
	}
	s.output.Close()
	err := os.RemoveAll(s.directory)
	syscall.Sync() // the next system does not pay for the writes of this one
	return err
}

func (s *site) lastOutput() string {
	text, _ := os.ReadFile(filepath.Join(s.directory, "output")) // it may not exist yet
	lines := strings.Split(strings.TrimSpace(string(text)), "\n")
	return "\n\t" + strings.Join(lines[max(0, len(lines)-outputLines):], "\n\t")
}

// process is a line of /proc/PID/stat.
type process struct {
	id, parent int
	alive      bool
	cpu        time.Duration // with that of its ended children
}

func readProcess(id int) process {
	text, _ := os.ReadFile(fmt.Sprintf("/proc/%d/stat", id)) // it may have ended
	fields := strings.Fields(string(text[bytes.LastIndexByte(text, ')')+1:]))
	if len(fields) < 15 {
		return process{}
	}
	p := process{id: id, alive: fields[0] != "Z"}
	p.parent, _ = strconv.Atoi(fields[1]) // the kernel writes numbers
	for _, field := range fields[11:15] {
		ticks, _ := strconv.Atoi(field)
		p.cpu += time.Duration(ticks) * cpuTick
	}
	return p
}

// family returns this process, which has the callers, and then its descendants.
func family() []process {
	children := map[int][]process{}
	entries, _ := os.ReadDir("/proc") // memoryBytes reports a missing /proc
	for _, entry := range entries {
		if id, err := strconv.Atoi(entry.Name()); err == nil {
			p := readProcess(id)
			children[p.parent] = append(children[p.parent], p)
		}
	}
	all := []process{readProcess(os.Getpid())}
	for i := 0; i < len(all) && all[i].id != 0; i++ {
		all = append(all, children[all[i].id]...)
	}
	return all
}

func cpuTime(all []process) (sum time.Duration) {
	for _, p := range all {
		sum += p.cpu
	}
	return sum
}

// memoryBytes returns the proportional set size, in which a shared page counts once.
func memoryBytes(all []process) (sum int64, err error) {
	for i, p := range all {
		text, err := os.ReadFile(fmt.Sprintf("/proc/%d/smaps_rollup", p.id))
		_, rest, _ := strings.Cut(string(text), "\nPss:")
		var kibibytes int64
		if err == nil {
			_, err = fmt.Sscan(rest, &kibibytes)
		}
		if err != nil && (i == 0 || readProcess(p.id).alive && errors.Is(err, os.ErrPermission)) {
			return 0, fmt.Errorf("read the memory of a process: %w", err)
		}
		sum += kibibytes << 10
	}
	return sum, nil
}

// prepare installs a system, and returns its program and the versions of its parts.
func (s *system) prepare(ctx context.Context, cache string) (program, version string, err error) {
	var versions []string
	if s.install != nil {
		if program, err = s.install(ctx, cache); err != nil {
			return "", "", err
		}
		text, err := exec.CommandContext(ctx, program, "--version").CombinedOutput()
		if err != nil {
			return "", "", fmt.Errorf("%s --version: %w: %s", program, err, text)
		}
		short, _, _ := strings.Cut(strings.TrimSpace(string(text)), " sha=") // Redis adds the details of its build
		versions = append(versions, short)
	}
	if s.build != nil {
		if version, err = s.build(ctx, cache); err != nil {
			return "", "", err
		}
		versions = append(versions, version)
	}
	if s.node {
		if version, err = installNodeSDK(ctx, cache); err != nil {
			return "", "", err
		}
		versions = append(versions, version)
	}
	if build, ok := debug.ReadBuildInfo(); ok {
		for _, module := range build.Deps {
			if slices.Contains(s.modules, module.Path) {
				versions = append(versions, module.Path+" "+module.Version)
			}
		}
	}
	return program, strings.Join(versions, ", "), nil
}

// installOnce runs a command that fills a directory, unless an earlier run has completed it.
func installOnce(ctx context.Context, directory string, command ...string) error {
	done := filepath.Join(directory, "installed")
	if _, err := os.Stat(done); err == nil {
		return nil
	}
	progress("installing %s", directory)
	if err := errors.Join(os.RemoveAll(directory), os.MkdirAll(filepath.Dir(directory), 0o755)); err != nil {
		return err
	}
	if text, err := exec.CommandContext(ctx, command[0], command[1:]...).CombinedOutput(); err != nil {
		return fmt.Errorf("%s: %w\n%s", strings.Join(command, " "), err, text)
	}
	return os.WriteFile(done, nil, 0o644)
}

func fromNPM(ctx context.Context, directory, name string) error {
	return installOnce(ctx, directory, "npm", "install", "--ignore-scripts", "--no-audit", "--no-fund", "--no-update-notifier", "--prefix", directory, name)
}

// fromConda returns the function that installs a package of conda-forge. Without micromamba, it uses the program in PATH.
func fromConda(name, version, program string) func(context.Context, string) (string, error) {
	return func(ctx context.Context, cache string) (string, error) {
		directory := filepath.Join(cache, name+"-"+version)
		err := installOnce(ctx, directory, "micromamba", "create", "--quiet", "--yes", "--prefix", directory,
			"--override-channels", "--channel", "conda-forge", name+"=="+version)
		if !errors.Is(err, exec.ErrNotFound) {
			return filepath.Join(directory, "bin", program), err
		}
		path, err := exec.LookPath(program)
		if err != nil {
			return "", fmt.Errorf("%s is missing: put it or micromamba into PATH", program)
		}
		progress("micromamba is missing: using %s instead of %s %s", path, name, version)
		return filepath.EvalSymlinks(path)
	}
}
