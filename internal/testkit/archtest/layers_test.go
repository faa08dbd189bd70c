package archtest

import (
	"fmt"
	"slices"
	"strings"
)

// layers has the layer of each package. A package imports only lower layers. A pattern
// that ends in "/*" matches all packages below a directory, but not the directory itself.
// The first matching pattern counts.
var layers = []struct {
	pattern string
	layer   int
}{
	{"internal/base/excerpt", -1},
	{"internal/base/terminal", -1},
	{"internal/base/textfile", -1},
	{"internal/base/invariant", 0},
	{"internal/testkit/fulltest", 0},
	{"crdt", 0},
	{"internal/base/value", 0},
	{"internal/engine/field", 0},
	{"internal/base/fifo", 0},
	{"internal/engine/limits", 0},
	{"internal/program/service/form", 0},
	{"internal/program/service/loss", 0},
	{"internal/program/service/members", 1},
	{"internal/base/plain", 0},
	{"internal/msg/answer", 0},
	{"internal/base/web", 0},
	{"internal/base/heap", 0},
	{"internal/node/shortage", 0},
	{"internal/node/shortage/shortagetest", 0},
	{"internal/base/launcher", 0},
	{"internal/frontend/remote/remotetest", 0},
	{"internal/base/keyring", 0},
	{"internal/cli/scaffold", 0},
	{"internal/base/retry", 0},
	{"internal/base/readiness", 0},
	{"internal/base/bind", 0},
	{"internal/base/days", 0},
	{"internal/base/login", 0},
	{"internal/api/access", 2},
	{"internal/api/access/accesstest", 3},
	{"internal/testkit/world/fault", 0},
	{"internal/base/simdisk", 0},
	{"internal/frontend/cloudstate/wire", 0},
	{"internal/frontend/cloudstate/wire/actionmodel", 1},
	{"internal/frontend/cloudstate/wire/crdtmodel", 1},
	{"internal/frontend/cloudstate/wire/legacywire", 1},
	{"internal/frontend/cloudstate/wire/logmodel", 1},
	{"internal/frontend/cloudstate/wire/sourcedmodel", 1},
	{"internal/frontend/cloudstate/wire/valuemodel", 1},
	{"internal/testkit/crashtest/child", 1},
	{"internal/testkit/crashtest/database", 1},
	{"internal/msg", 1},
	{"internal/frontend/cloudstate/model", 2},
	{"internal/frontend/cloudstate/legacy", 2},
	{"replica/codec", 0},
	{"replica", 1},
	{"replica/raft", 2},
	{"replica/draw", 3},
	{"replica/explore", 3},
	{"replica/recording", 2},
	{"replica/sim", 2},
	{"replica/transfer", 2},
	{"replica/vr", 2},
	{"replica/byzantine", 2},
	{"replica/detector", 2},
	{"replica/gossip", 2},
	{"replica/link", 2},
	{"replica/paxos", 2},
	{"replica/rounds", 2},
	{"replica/broadcast", 3},
	{"internal/cli/catalogue", 7},
	{"replica/live", 5},
	{"replica/object", 4},
	{"replica/lab", 6},
	{"internal/msg/codec", 2},
	{"internal/engine/repartition", 4}, // works on whole partitions
	{"internal/engine/answers", 2},
	{"internal/engine/archive", 2},
	{"internal/engine/attempts", 2},
	{"internal/engine/binding", 2},
	{"internal/base/chain", 2},
	{"internal/engine/change", 2},
	{"internal/engine/channel", 2},
	{"internal/engine/deadletter", 2},
	{"internal/engine/deadlock", 2},
	{"internal/engine/listing", 2},
	{"internal/engine/lock", 2},
	{"internal/engine/ordered", 2},
	{"internal/engine/output", 2},
	{"internal/msg/placement", 2},
	{"internal/engine/rewind", 2},
	{"internal/engine/runs", 2},
	{"internal/engine/scan", 2},
	{"internal/engine/stats", 2},
	{"internal/engine/timers", 2},
	{"internal/engine/watch", 2},
	{"internal/program/service/entries", 2},
	{"internal/engine", 3},
	{"internal/node/marks", 2},
	{"internal/store/spill", 3},
	{"internal/node/share", 3},
	{"internal/program", 3},
	{"internal/msg/remote", 3},
	{"internal/program/service/shape", 3},
	{"internal/program/workflow", 3},
	{"host", 3},
	{"client", 3},
	{"internal/program/service", 4},
	{"", 5},
	{"internal/node/activity", 4},
	{"internal/node/cluster/member", 5},
	{"internal/node/cluster/relay", 5},
	{"internal/node/cluster/link", 5},
	{"internal/base/authority", 0},
	{"internal/node/cluster/plan", 4},
	{"internal/node/cluster/watch", 4},
	{"internal/node/cluster/wire", 4},
	{"internal/node/executor", 4},
	{"internal/node/ingress/pending", 4},
	{"internal/program/topic", 4},
	{"internal/frontend/kar", 5},
	{"internal/node/marks/suspects", 3},
	{"internal/node/census", 4},
	{"internal/engine/partition", 4},
	{"internal/frontend/remote/hold", 4},
	{"internal/frontend/remote/place", 4},
	{"internal/node/session", 4},
	{"internal/program/workflow/workflowtest", 4},
	{"host/raft", 6},
	{"host/*", 4},
	{"internal/node/ingress", 5},
	{"internal/api/survey", 5},
	{"internal/node/driver", 5},
	{"internal/frontend/remote/pool", 5},
	{"internal/frontend/remote/worker", 5},
	{"internal/store/recovery", 5},
	{"internal/api/httpapi", 6},
	{"internal/api/console/input", 1},
	{"internal/api/console/show", 0},
	{"internal/api/console/timeline", 0},
	{"internal/api/console", 6},
	{"internal/node/leader", 6},
	{"internal/frontend/kar/frontend", 6},
	{"internal/frontend/cloudstate", 5},
	{"internal/frontend/cloudstate/frontend", 6},
	{"internal/frontend/cloudstate/proxy", 6},
	{"internal/frontend/cloudstate/replicated", 3},
	{"internal/frontend/cloudstate/spec", 1},
	{"internal/frontend/kar/sidecar", 6},
	{"internal/node", 6}, // the composition of host, loops, executors and ingress
	{"internal/store/recovery/replay", 6},
	{"internal/store/transfer", 6},
	{"internal/store/backup/feed", 4},
	{"internal/store/backup", 5},
	{"internal/cli/backupcli", 8},
	{"internal/store/backup/s3", 9}, // only commands import it
	{"internal/testkit/world/datacenter", 6},
	{"internal/testkit/world/agenda", 2},
	{"internal/testkit/world/explore", 2},
	{"internal/testkit/world/standstill", 2},
	{"internal/testkit/world/trace", 2},
	{"internal/testkit/world", 7},
	{"internal/frontend/cloudstate/transcode", 2},
	{"internal/frontend/cloudstate/gateway", 7},
	{"internal/frontend/cloudstate/baseline", 7},
	{"server", 7},
	{"tracing", 8},
	{"internal/cli/mcp", 8},
	{"holdfasttest", 8},
	{"query", 8},
	{"internal/cli/runner", 8},
	{"internal/cli", 9},
	{"internal/cli/karcli", 9},
	{"internal/testkit/crashtest", 8},
	{"internal/cli/vet", 8}, // imports no package of the module; only commands import it
	{"bench", 9},
	{"cmd/*", 10},
	{".ci/*", 9},
	{"examples/*", 9},
}

// testOnly has the packages that consist of tests. No package imports them, and their other
// files import no package of the module.
var testOnly = []string{"internal/testkit/archtest", "internal/frontend/cloudstate/tck", "internal/testkit/compiletest", "internal/testkit/crashtest/baddays", "internal/testkit/doctest"}

func layerRules() []rule {
	return []rule{{
		name: "packages import strictly lower layers",
		reason: "a package that can be understood without knowing what stands on it can be changed, tested and " +
			"replaced alone; where a layer is in the way, add a small interface below",
		check: checkLayers,
	}, {
		name: "the root imports the standard library, answer, client, keyring, msg, program, service and workflow",
		reason: "package holdfast is compiled into every service; the fewer internal packages it imports, the longer " +
			"its promises hold and the less its users compile; service and workflow are the half of the SDK that needs no types",
		check: checkRootImports,
	}}
}

// layerOf returns the layer of a package, if it is in the table.
func layerOf(dir string) (layer int, ok bool) {
	for _, row := range layers {
		base, below := strings.CutSuffix(row.pattern, "/*")
		if below && strings.HasPrefix(dir, base+"/") || !below && dir == base {
			return row.layer, true
		}
	}
	return 0, false
}

func isTestOnly(dir string) bool {
	for _, base := range testOnly {
		if within(dir, base) {
			return true
		}
	}
	return false
}

func checkLayers(m *module) (found []violation) {
	dirs, of := packages(m.production())
	for _, dir := range dirs {
		if _, ok := layerOf(dir); !ok && !isTestOnly(dir) {
			found = append(found, violation{named(dir), "is not in the table of layers (layers_test.go)"})
			continue
		}
		for _, s := range of[dir] {
			found = append(found, checkImportsOf(m, s)...)
		}
	}
	return found
}

func checkImportsOf(m *module, s *source) (found []violation) {
	layer, _ := layerOf(s.dir)
	for _, spec := range s.file.Imports {
		target, ok := ours(importPath(spec))
		if !ok || sameExample(s.dir, target) {
			continue
		}
		below, known := layerOf(target)
		var what string
		switch {
		case isTestOnly(target):
			what = fmt.Sprintf("imports %s, which consists of tests", target)
		case isTestOnly(s.dir):
			what = fmt.Sprintf("imports %s: outside of test files, a package of tests imports nothing of ours", named(target))
		case !known:
			what = fmt.Sprintf("imports %s, which is not in the table of layers", named(target))
		case below >= layer:
			what = fmt.Sprintf("%s (layer %d) imports %s (layer %d)", named(s.dir), layer, named(target), below)
		default:
			continue
		}
		found = append(found, violation{m.at(spec.Pos()), what})
	}
	return found
}

// sameExample reports whether both packages belong to one example program, whose main
// package may import its application.
func sameExample(a, b string) bool {
	first, second := strings.Split(a, "/"), strings.Split(b, "/")
	return len(first) > 1 && len(second) > 1 && first[0] == "examples" && second[0] == "examples" && first[1] == second[1]
}

// rootImports are packages that the root may import, beside internal/program/service and the
// packages in it.
var rootImports = []string{"client", "internal/msg/answer", "internal/base/keyring", "internal/msg", "internal/program", "internal/base/plain", "internal/program/workflow"}

func checkRootImports(m *module) (found []violation) {
	for _, s := range m.production() {
		if s.dir != "" {
			continue
		}
		for _, spec := range s.file.Imports {
			imported := importPath(spec)
			dir, own := ours(imported)
			allowed := standard(imported) || own && (slices.Contains(rootImports, dir) || within(dir, "internal/program/service"))
			if !allowed {
				found = append(found, violation{m.at(spec.Pos()), "the root package imports " + imported})
			}
		}
	}
	return found
}
