package shortage

import (
	"testing"
	"testing/fstest"
)

// Goal: the lowest limit is found wherever Linux keeps it. Method: files in the forms of the kernel.

const (
	mountV2     = "30 24 0:26 / /sys/fs/cgroup rw,nosuid shared:4 - cgroup2 cgroup2 rw,nsdelegate\n"
	mountV1     = "37 36 0:33 / /sys/fs/cgroup/cpu rw - cgroup cgroup rw,cpu\n40 36 0:36 / /sys/fs/cgroup/memory rw - cgroup cgroup rw,memory\n"
	unlimitedV1 = "9223372036854771712\n"
)

func files(contents map[string]string) fstest.MapFS {
	root := fstest.MapFS{"proc/meminfo": {Data: []byte("MemTotal:        8388608 kB\nMemFree:          100 kB\n")}}
	for name, text := range contents {
		root[name] = &fstest.MapFile{Data: []byte(text)}
	}
	return root
}

func TestLowestLimitIsFound(t *testing.T) {
	const groups, mounts, limits, status = "proc/self/cgroup", "proc/self/mountinfo", "proc/self/limits", "proc/self/status"
	const usage = "VmSize:\t 1048576 kB\nVmData:\t   51200 kB\n"
	machine := Limit{8 << 30, "machine"}
	for name, c := range map[string]struct {
		files map[string]string
		want  Limit
	}{
		"only the machine": {nil, machine},
		"no Linux":         {map[string]string{"proc/meminfo": ""}, Limit{}},
		"v2 in a container": {map[string]string{groups: "0::/\n", mounts: mountV2,
			"sys/fs/cgroup/memory.max": "1000\n", "sys/fs/cgroup/memory.high": "max\n"}, Limit{1000, "cgroup"}},
		"v2 without a limit":   {map[string]string{groups: "0::/\n", mounts: mountV2, "sys/fs/cgroup/memory.max": "max\n"}, machine},
		"v2 above the machine": {map[string]string{groups: "0::/\n", mounts: mountV2, "sys/fs/cgroup/memory.max": "99999999999\n"}, machine},
		"v2 with MemoryHigh of systemd": {map[string]string{groups: "0::/system.slice/a.service\n", mounts: mountV2,
			"sys/fs/cgroup/system.slice/a.service/memory.max": "1000\n", "sys/fs/cgroup/system.slice/a.service/memory.high": "900\n"}, Limit{900, "cgroup"}},
		"v2 with a lower parent": {map[string]string{groups: "0::/pod/a:b\n", mounts: mountV2, "sys/fs/cgroup/other/memory.max": "1\n",
			"sys/fs/cgroup/pod/a:b/memory.max": "1000\n", "sys/fs/cgroup/pod/memory.max": "800\n"}, Limit{800, "cgroup"}},
		"v2 outside the namespace": {map[string]string{groups: "0::/../other\n", mounts: mountV2, "sys/fs/cgroup/memory.max": "1000\n"}, machine},
		"v2 below a path with a space": {map[string]string{groups: "0::/\n", mounts: `30 24 0:26 / /my\040groups rw - cgroup2 none rw`,
			"my groups/memory.max": "1000\n"}, Limit{1000, "cgroup"}},
		"v1 beside v2": {map[string]string{groups: "4:memory:/a\n1:cpu:/b\n0::/\n", mounts: mountV1 + mountV2,
			"sys/fs/cgroup/memory/memory.limit_in_bytes": unlimitedV1, "sys/fs/cgroup/memory/a/memory.limit_in_bytes": "1000\n",
			"sys/fs/cgroup/memory/b/memory.limit_in_bytes": "1\n"}, Limit{1000, "cgroup"}},
		"v1 without a limit": {map[string]string{groups: "4:memory:/\n", mounts: mountV1, "proc/meminfo": "",
			"sys/fs/cgroup/memory/memory.limit_in_bytes": unlimitedV1}, Limit{}},
		"v1 in a container with a hidden parent": {map[string]string{groups: "4:cpu,memory:/docker/a\n",
			mounts: "40 36 0:36 /docker/a /sys/fs/cgroup/memory ro master:9 - cgroup cgroup rw,cpu,memory\n",
			"sys/fs/cgroup/memory/memory.limit_in_bytes": "1000\n", "sys/fs/cgroup/memory/memory.stat": "rss 5\nhierarchical_memory_limit 700\n"}, Limit{700, "cgroup"}},
		"v1 with the mount of another group": {map[string]string{groups: "4:memory:/docker/ab\n",
			mounts: "40 36 0:36 /docker/a /m ro - cgroup cgroup rw,memory\n", "m/memory.limit_in_bytes": "1000\n"}, machine},
		"damaged files": {map[string]string{groups: "0\n0::/\n", mounts: "- -\n" + mountV2, "sys/fs/cgroup/memory.max": "-5 x"}, machine},
		"no rlimit": {map[string]string{status: usage,
			limits: "Max data size             unlimited            unlimited            bytes     \n"}, machine},
		"data, less what is not Go's": {map[string]string{status: usage,
			limits: "Max data size             209715200            unlimited            bytes     \n"}, Limit{(200 - 40 - 16) << 20, "RLIMIT_DATA"}},
		"addresses, less what is reserved": {map[string]string{status: usage,
			limits: "Max address space         2147483648           2147483648           bytes     \n"}, Limit{(1024 - 64 + 10) << 20, "RLIMIT_AS"}},
	} {
		s := system{root: files(c.files)}
		if got := s.limit(func() int64 { return 10 << 20 }); got != c.want {
			t.Errorf("%s: got %v, want %v", name, got, c.want)
		}
	}
}
