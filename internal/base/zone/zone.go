// Package zone has the time zones of the IANA database, which is in the public domain.
//
// Invariants:
//
//  1. The data is in the binary, and the files of the machine do not count. So all nodes with
//     one binary compute the same times, and a seed repeats a simulation on every machine.
//  2. A name is exact. "Local" and other names that depend on the machine are unknown.
//
// The data is a copy of that of the Go distribution. "go generate" renews it.
package zone

//go:generate cp $GOROOT/lib/time/zoneinfo.zip .

import (
	"archive/zip"
	_ "embed" // for the data
	"fmt"
	"io"
	"io/fs"
	"path"
	"strings"
	"sync"
	"time"

	"github.com/holdfast-io/holdfast/internal/base/invariant"
)

//go:embed zoneinfo.zip
var data string

// zones returns a function for each name that parses its zone once. There are about 600.
var zones = sync.OnceValue(func() map[string]func() *time.Location {
	archive, err := zip.NewReader(strings.NewReader(data), int64(len(data)))
	invariant.Check(err == nil, "open the zone data: %v", err)
	all := make(map[string]func() *time.Location, len(archive.File))
	for _, f := range archive.File {
		all[f.Name] = sync.OnceValue(func() *time.Location { return parse(archive, f.Name) })
	}
	return all
})

func parse(archive fs.FS, name string) *time.Location {
	entry, err := archive.Open(name)
	invariant.Check(err == nil, "open zone %s: %v", name, err)
	file, err := io.ReadAll(entry)
	invariant.Check(err == nil, "read zone %s: %v", name, err)
	location, err := time.LoadLocationFromTZData(name, file)
	invariant.Check(err == nil, "parse zone %s: %v", name, err)
	return location
}

// Load returns the zone with a name. The error suggests a name.
func Load(name string) (*time.Location, error) {
	if load := zones()[name]; load != nil {
		return load(), nil
	}
	if near := nearest(name); near != "" {
		return nil, fmt.Errorf("unknown time zone %.100q: do you mean %q?", name, near)
	}
	return nil, fmt.Errorf(`unknown time zone %.100q: want an IANA name such as "Europe/Berlin" or "UTC"`, name)
}

// nearest returns the first name with the same city, in any case of letters, or "".
func nearest(name string) (near string) {
	city := path.Base(strings.ReplaceAll(strings.TrimSpace(name), " ", "_"))
	if strings.ContainsAny(city, "+-") && !strings.Contains(name, "/") {
		return "" // Etc/GMT+2 is two hours behind UTC, which is seldom meant
	}
	for known := range zones() {
		if strings.EqualFold(path.Base(known), city) && (near == "" || known < near) {
			near = known
		}
	}
	return near
}
