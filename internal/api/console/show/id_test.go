package show

import (
	"strings"
	"testing"
	"unicode/utf8"
)

func TestDifferentIDsLookDifferentInAPage(t *testing.T) {
	edge := strings.Repeat("k", 100)
	ids := []string{"eve", "eve ", " eve", "eve\t", "eve\u00a0", "eve\u200b", `"eve "`, "a b", "a  b", "a   b", edge + "1" + edge, edge + "2" + edge}
	for name, format := range map[string]func(string) string{"Exact": Exact, "ID": ID, "Name": Name} {
		seen := map[string]string{}
		for _, id := range ids {
			collapsed := strings.Join(strings.Fields(format(id)), " ") // as a browser does
			if other, found := seen[collapsed]; found {
				t.Errorf("%s shows both %q and %q as %s", name, other, id, collapsed)
			}
			seen[collapsed] = id
		}
	}
	if got := utf8.RuneCountInString(ID(edge)); got != idRunesMax {
		t.Errorf("a long id has %d runes, want %d", got, idRunesMax)
	}
}
