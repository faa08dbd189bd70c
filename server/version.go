package server

import (
	"runtime/debug"
	"strings"
)

// release is the version of a released binary. The linker sets it.
var release string

// Version returns the version of Holdfast in this program: that of the module, or the
// revision from which it was built.
func Version() string {
	if release != "" {
		return release
	}
	info, ok := debug.ReadBuildInfo()
	if !ok {
		return "unknown"
	}
	const module = "github.com/holdfast-io/holdfast"
	for _, dependency := range info.Deps {
		if dependency.Path == module {
			return dependency.Version
		}
	}
	if info.Main.Path == module && info.Main.Version != "" && info.Main.Version != "(devel)" {
		return info.Main.Version
	}
	var revision, modified string
	for _, setting := range info.Settings {
		switch setting.Key {
		case "vcs.revision":
			revision = setting.Value
		case "vcs.modified":
			if setting.Value == "true" {
				modified = "+modified"
			}
		}
	}
	if revision == "" {
		return "devel"
	}
	return strings.Join([]string{"devel-", revision[:min(12, len(revision))], modified}, "")
}
