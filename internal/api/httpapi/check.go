package httpapi

import (
	"cmp"
	"encoding/base64"
	"math"
	"strconv"

	"github.com/holdfast-io/holdfast/internal/base/operations"
	"github.com/holdfast-io/holdfast/internal/msg"
)

func inventoryRoutes() []route {
	page := object{"type": "object", "properties": object{"page": object{"type": "string", "contentEncoding": "base64"}}}
	return []route{
		{row: operations.Inventory, summary: "Return stored values for the command workflow check", label: RouteSurvey,
			need: needAllData, takes: []object{queryParameter("partition", integerSchema(0, math.MaxUint16)), afterParameter},
			gives: returnsSchema("A page in a binary form", page), serve: readInventory},
	}
}

func readInventory(c call) (any, *msg.Error) {
	partition, err := strconv.ParseUint(cmp.Or(c.values.Get("partition"), "0"), 10, 16)
	if err != nil {
		return nil, queryError("partition", c.values.Get("partition"), "want the number of a partition, from 0")
	}
	cursor, err := base64.RawURLEncoding.DecodeString(c.values.Get("after"))
	if err != nil {
		return nil, queryError("after", c.values.Get("after"), "want the cursor of the previous page")
	}
	reply := c.door.Do(c.r.Context(), &msg.Request{
		Operation: msg.OperationInventory, Survey: &msg.Survey{Partition: msg.Partition(partition)}, Payload: msg.Payload{Body: cursor},
	})
	return object{"page": reply.Payload.Body}, reply.Err
}
