package holdfast_test

import (
	"fmt"

	"github.com/holdfast-io/holdfast"
)

// The last items of a list cost the same however long it is.
func ExampleList_Range() {
	var chat holdfast.List[string]
	chat.Append("hello", "is it shipped?", "yes, today", "thanks")

	for index, message := range chat.Range(chat.Len()-2, chat.Len()) {
		fmt.Println(index, message)
	}
	// Output:
	// 2 yes, today
	// 3 thanks
}
