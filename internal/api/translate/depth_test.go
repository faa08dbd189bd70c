package translate

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast/internal/base/plain"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
)

func TestDeepValueIsRefusedAndAStoredOneIsShown(t *testing.T) {
	for _, levels := range []int{plain.InputLevelsMax, plain.InputLevelsMax + 1, plain.ShownLevelsMax, 10_000, 20_000} {
		body := []byte(strings.Repeat("[", levels) + strings.Repeat("]", levels))
		if _, err := Input("", body); (err != nil) != (levels > plain.InputLevelsMax) || err != nil && !strings.Contains(err.Message, "1000 levels") {
			t.Errorf("%d levels: got error %v, want one above the limit", levels, err)
		}
		letter := deadLetterOf(&msg.DeadLetter{Message: msg.Message{Payload: msg.Payload{Body: body}}})
		letter.State = appendStored(nil, body)
		page, err := answer.Encode(&answer.DeadLetterPage{DeadLetters: []answer.DeadLetter{letter}})
		if err != nil || !json.Valid(page) || strings.Contains(string(page), "base64") != (levels > plain.ShownLevelsMax) {
			t.Errorf("%d levels: got %.200s and error %v, want a page that can be read", levels, page, err)
		}
	}
}
