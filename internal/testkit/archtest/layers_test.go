package archtest

import (
	"fmt"
	"slices"
	"strings"
)

// layers has the directories of the module, from the bottom to the top: see docs/architecture.md. A
// package imports only its own directory and lower ones.
var layers = []string{
	"internal/base",
	"internal/msg",
	"crdt", "client", "host", "replica", "host/raft",
	"internal/engine",
	"internal/program",
	"", // package holdfast
	"internal/store",
	"internal/node",
	"internal/api",
	"internal/frontend",
	"server", "kafka", "nats", "outbox", "protobuf", "s3", "query", "tracing",
	"internal/testkit",
	"holdfasttest",
	"internal/cli",
	"bench", "examples", ".ci", "deploy", "cmd",
}

// testOnly has the packages that consist of tests. No package imports them, and their other
// files import no package of the module.
var testOnly = []string{
	"internal/frontend/cloudstate/tck", "internal/testkit/archtest", "internal/testkit/compiletest", "internal/testkit/consoletest",
	"internal/testkit/crashtest/baddays", "internal/testkit/crashtest/hosts", "internal/testkit/crashtest/pipeline", "internal/testkit/crashtest/replicas",
	"internal/testkit/crashtest/moving", "internal/testkit/crashtest/badcalls", "internal/testkit/crashtest/rolling",
	"internal/testkit/books", "internal/testkit/doctest", "internal/testkit/embedding", "internal/testkit/endings", "internal/testkit/junctions", "internal/testkit/laws", "internal/frontend/services/conformance",
	"internal/testkit/steering", "internal/testkit/teams", "internal/testkit/transparency",
}

func layerRules() []rule {
	return []rule{{
		name: "packages import their own directory and lower ones",
		reason: "a package that can be understood without knowing what stands on it can be changed, tested and " +
			"replaced alone; where a layer is in the way, add a small interface below",
		check: checkLayers,
	}, {
		name: "the root imports the standard library, answer, client, keyring, msg, program, service and workflow",
		reason: "package holdfast is compiled into every service; the fewer internal packages it imports, the longer " +
			"its promises hold and the less its users compile; service and workflow are the half of the SDK that needs no types",
		check: checkRootImports,
	}, {
		name:   "the example that users copy imports nothing internal",
		reason: "Go refuses such an import in another module, so neither the copy nor its tests would build",
		check:  checkCopiedExample,
	}}
}

// layerOf returns the position of the last directory in layers that contains a package, or -1.
func layerOf(dir string) int {
	for i, base := range slices.Backward(layers) {
		if dir == base || base != "" && within(dir, base) {
			return i
		}
	}
	return -1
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
		if layerOf(dir) < 0 {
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
	for _, spec := range s.file.Imports {
		target, ok := ours(importPath(spec))
		if !ok || sameExample(s.dir, target) {
			continue
		}
		var what string
		switch {
		case isTestOnly(target):
			what = fmt.Sprintf("imports %s, which consists of tests", target)
		case isTestOnly(s.dir):
			what = fmt.Sprintf("imports %s: outside of test files, a package of tests imports nothing of ours", named(target))
		case layerOf(target) < 0:
			what = fmt.Sprintf("imports %s, which is not in the table of layers", named(target))
		case layerOf(target) > layerOf(s.dir):
			what = fmt.Sprintf("%s imports %s, which is above it", named(s.dir), named(target))
		case within(s.dir, "examples") && within(target, "examples"):
			what = fmt.Sprintf("imports %s, which belongs to another example", target)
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

// copiedExample is the example with which users begin a service in their own module.
const copiedExample = "examples/service"

// copiedPipeline is the package with which they begin a pipeline.
const copiedPipeline = "examples/mirror/mirror"

func checkCopiedExample(m *module) (found []violation) {
	for _, s := range m.sources {
		if !within(s.dir, copiedExample) && !within(s.dir, copiedPipeline) {
			continue
		}
		for _, spec := range s.file.Imports {
			if target, ok := ours(importPath(spec)); ok && slices.Contains(strings.Split(target, "/"), "internal") {
				found = append(found, violation{m.at(spec.Pos()), "imports " + target})
			}
		}
	}
	return found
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
