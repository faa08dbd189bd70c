package shortage

import (
	"io/fs"
	"math"
	"path"
	"slices"
	"strconv"
	"strings"
)

// Limit is a limit for the memory of the process. The zero value means none.
type Limit struct {
	Bytes  int64
	Source string // for operators
}

// The sources that are resource limits.
const (
	sourceData      = "RLIMIT_DATA"
	sourceAddresses = "RLIMIT_AS"
)

// isOfResource reports whether the limit counts all pages that were ever mapped, in use or not.
func (l Limit) isOfResource() bool { return l.Source == sourceData || l.Source == sourceAddresses }

// lower replaces the limit if another one is lower. Bytes below 1, and the numbers near 2^63
// that stand for "unlimited", are no limit.
func (l *Limit) lower(bytes int64, source string) {
	if bytes > 0 && bytes < math.MaxInt64/2 && (l.Bytes == 0 || bytes < l.Bytes) {
		*l = Limit{bytes, source}
	}
}

// system reads the limits of Linux from its files. On other systems it finds none.
type system struct {
	root fs.FS

	// The most bytes that have counted against a resource limit and did not belong to Go's runtime.
	foreignData, foreignAddresses int64
}

// Resource limits count more than the runtime holds: it reserves addresses in arenas, and
// pages that it has released stay mapped.
const (
	arenaBytes    = 64 << 20
	releasedBytes = 16 << 20 // measured with 64 callers: 14 MiB above the limit of the collector
)

// limit returns the lowest limit. Mapped returns the memory that Go's runtime has mapped.
func (s *system) limit(mapped func() int64) (l Limit) {
	l.lower(s.number("proc/meminfo", "MemTotal:")<<10, "machine")
	l.lower(s.groupLimit(), "cgroup")
	resource := func(name, usage string, foreign *int64, reserve int64, source string) {
		if bytes := s.number("proc/self/limits", name); bytes > 0 {
			counted := s.number("proc/self/status", usage) << 10 // first: growth in between must not count as foreign
			*foreign = max(*foreign, counted-mapped()+reserve)
			l.lower(max(bytes-*foreign, 1), source)
		}
	}
	resource("Max data size", "VmData:", &s.foreignData, releasedBytes, sourceData)
	resource("Max address space", "VmSize:", &s.foreignAddresses, arenaBytes, sourceAddresses)
	return l
}

// groupLimit returns the lowest limit of the control groups of the process and their parents, in
// both versions, or 0.
func (s *system) groupLimit() int64 {
	var l Limit
	for line := range strings.Lines(s.text("proc/self/cgroup")) {
		fields := strings.SplitN(strings.TrimSuffix(line, "\n"), ":", 3) // number, controllers, path
		if len(fields) < 3 {
			continue
		}

		version, files := "cgroup2", []string{"memory.max", "memory.high"} // above memory.high, the process almost stands still
		if fields[1] != "" {
			version, files = "cgroup", []string{"memory.limit_in_bytes"}
		}
		if version == "cgroup" && !hasMemory(fields[1]) {
			continue
		}

		for _, directory := range s.groupDirectories(version, fields[2]) {
			for _, file := range files {
				l.lower(s.number(path.Join(directory, file), ""), "")
			}
			l.lower(s.number(path.Join(directory, "memory.stat"), "hierarchical_memory_limit "), "") // of parents that a container hides
		}
	}
	return l.Bytes
}

func hasMemory(controllers string) bool {
	return slices.Contains(strings.Split(controllers, ","), "memory")
}

// unescape decodes a path in mountinfo.
var unescape = strings.NewReplacer(`\040`, " ", `\011`, "\t", `\012`, "\n", `\134`, `\`).Replace

// groupDirectories returns the directories of a control group and of its visible parents. In a
// container, the root of a mount may be the group itself. See proc_pid_mountinfo(5).
func (s *system) groupDirectories(version, group string) (list []string) {
	for line := range strings.Lines(s.text("proc/self/mountinfo")) {
		before, after, _ := strings.Cut(line, " - ")
		mount, kind := strings.Fields(before), strings.Fields(after)
		if len(mount) < 5 || len(kind) < 3 || kind[0] != version || (version == "cgroup" && !hasMemory(kind[2])) {
			continue
		}

		below, found := strings.CutPrefix(group+"/", strings.TrimSuffix(unescape(mount[3]), "/")+"/")
		if !found || strings.HasPrefix(below, "../") {
			continue
		}

		point := strings.TrimPrefix(unescape(mount[4]), "/")
		for below = path.Clean("/" + below); below != "/"; below = path.Dir(below) {
			list = append(list, point+below)
		}
		list = append(list, point)
	}
	return list
}

// text returns the content of a file. A file that cannot be read sets no limit.
func (s *system) text(name string) string {
	content, _ := fs.ReadFile(s.root, name)
	return string(content)
}

// number returns the number after a prefix, in the first line of a file that has the prefix. It
// returns 0 for words such as "max" and "unlimited".
func (s *system) number(name, prefix string) int64 {
	for line := range strings.Lines(s.text(name)) {
		if rest, found := strings.CutPrefix(line, prefix); found {
			word, _, _ := strings.Cut(strings.TrimSpace(rest), " ")
			n, _ := strconv.ParseInt(word, 10, 64)
			return n
		}
	}
	return 0
}
