package zone

import (
	"strings"
	"testing"
)

func TestEveryZoneLoads(t *testing.T) {
	if len(zones()) < 500 {
		t.Errorf("got %d zones, want at least 500", len(zones()))
	}
	for name := range zones() {
		if location, err := Load(name); err != nil || location.String() != name {
			t.Errorf("%s: got %v, %v", name, location, err)
		}
	}
}

func TestUnknownNamesGetASuggestion(t *testing.T) {
	const general = "want an IANA name"
	for name, want := range map[string]string{
		"europe/berlin": `"Europe/Berlin"?`, "Berlin": `"Europe/Berlin"?`, "America/New York": `"America/New_York"?`, "utc": `UTC"?`,
		"": general, "Local": general, "localtime": general, "Europe": general, "GMT+2": general, "+02:00": general, "Mars/Olympus": general,
	} {
		if _, err := Load(name); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: got %v, want an error with %s", name, err, want)
		}
	}
}
