package codec

import (
	"fmt"
	"reflect"
	"sync"
	"time"
)

var timeType = reflect.TypeFor[time.Time]()

// fixedMark is the name of no zone. It marks a fixed one that has the offset of time.Local, which
// Time.UnmarshalBinary would put in its place, together with its summer time.
const fixedMark = "/"

// zones has a loadedZone for each name that a snapshot has needed, because loading one reads a file.
var zones sync.Map

type loadedZone struct {
	zone *time.Location
	err  error
}

func loadZone(name string) (*time.Location, error) {
	known, ok := zones.Load(name)
	if !ok {
		zone, err := time.LoadLocation(name)
		known, _ = zones.LoadOrStore(name, loadedZone{zone, err})
	}
	loaded := known.(loadedZone)
	return loaded.zone, loaded.err
}

// KeepsZone reports whether a snapshot has the name of a time's zone. It does if the zone has several offsets,
// is not time.Local, and can be loaded by that name on this machine. Of other zones it has only the offset.
func KeepsZone(t time.Time) bool { return zoneName(t) != "" }

// storedZone returns what a snapshot has beside the bytes of a time.
func storedZone(t time.Time) string {
	if hasOwnZone(t) && isFixed(t) && offsetOf(t.Local()) == offsetOf(t) {
		return fixedMark
	}
	return zoneName(t)
}

func hasOwnZone(t time.Time) bool { return t.Location() != time.UTC && t.Location() != time.Local }

func isFixed(t time.Time) bool {
	start, end := t.ZoneBounds()
	return start.IsZero() && end.IsZero()
}

func zoneName(t time.Time) string {
	if !hasOwnZone(t) || isFixed(t) {
		return ""
	}

	// A zone from the program's own data can have any name, even that of another zone.
	name := t.Location().String()
	zone, err := loadZone(name)
	if err != nil || zone == time.UTC || zone == time.Local || offsetOf(t.In(zone)) != offsetOf(t) {
		return ""
	}
	return name
}

func offsetOf(t time.Time) int {
	_, offset := t.Zone()
	return offset
}

func timeOf(v reflect.Value) time.Time {
	t, _ := reflect.TypeAssert[time.Time](v) // the caller has checked the type
	return t
}

// setZone moves a time into the zone of a result of storedZone.
func setZone(v reflect.Value, name string) error {
	t := v.Addr().Interface().(*time.Time)
	if name == fixedMark {
		*t = t.In(time.FixedZone("", offsetOf(*t)))
		return nil
	}

	zone, err := loadZone(name)
	if err != nil {
		return fmt.Errorf("load a stored time's zone: %w: import time/tzdata, or install the zones on this machine", err)
	}
	*t = t.In(zone)
	return nil
}
