package httpapi

import (
	"net/url"
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast/internal/program/topic"
)

func TestSchemaOfASelectionAllowsAnEmptyObjectButNoEmptyToken(t *testing.T) {
	schema := selectionBody["content"].(object)["application/json"].(object)["schema"].(object)
	if required, _ := schema["required"].([]string); len(required) > 0 {
		t.Errorf("got the required members %q, want none", required)
	}
	if token := schema["properties"].(object)["selection"].(object); token["minLength"] != 1 {
		t.Errorf("got the schema %v of the token, want a minLength of 1", token)
	}
}

func TestMalformedBeforeAndOneBesideFromHaveTheirOwnErrors(t *testing.T) {
	for before, want := range map[string]string{"x": "want the number of an event", "2": "exclude each other"} {
		r := topicRequest{from: new(topic.Place)}
		r.values = url.Values{"before": {before}}
		if err := r.searchBackwards(nil); err == nil || !strings.HasSuffix(err.Message, want) {
			t.Errorf("before=%s: got %v, want an error that ends with %q", before, err, want)
		}
	}
}
