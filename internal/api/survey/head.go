package survey

import (
	"bytes"
	"encoding/json"
)

// escapeBytesMax is the length of the longest form of a character in JSON: a pair of surrogates.
const escapeBytesMax = 12

// headOf returns the beginning of a JSON string, with more than bytesMin unless that is all.
func headOf(quoted []byte, bytesMin int) (text string) {
	end := min(len(quoted)-1, (bytesMin+2)*escapeBytesMax)
	for cut := range min(escapeBytesMax, end) { // the end may be within an escape
		if json.Unmarshal(append(bytes.Clone(quoted[:end-cut]), '"'), &text) == nil {
			break
		}
	}
	return text
}
