package plain

import "testing"

func TestDepthCountsOnlyBracketsOutsideOfStrings(t *testing.T) {
	for text, levels := range map[string]int{`1`: 0, `"[["`: 0, `[[],[],{}]`: 2, `["\"[[",{"a\\":[]}]`: 3} {
		if IsDeeper([]byte(text), levels) || levels > 0 && !IsDeeper([]byte(text), levels-1) {
			t.Errorf("%s: want %d levels", text, levels)
		}
	}
}
