//go:build linux || darwin || windows

package object_test

import (
	"context"
	"fmt"
	"log"
	"os"

	"github.com/holdfast-io/holdfast/replica"
	"github.com/holdfast-io/holdfast/replica/live"
	"github.com/holdfast-io/holdfast/replica/object"
)

// A counter in a group of one node. With three Peers, it survives the loss of any of them.
func ExampleStart() {
	dir, err := os.MkdirTemp("", "counter")
	if err != nil {
		log.Fatal(err)
	}
	defer os.RemoveAll(dir)

	add := func(sum *int, n int) int {
		*sum += n
		return *sum
	}
	get := func(sum *int, _ int) int { return *sum }
	network := live.Config{Self: 1, Dir: dir, Peers: map[replica.ID]string{1: "127.0.0.1:0"}}
	node, err := object.Start(network, object.Config{}, add, get)
	if err != nil {
		fmt.Println(err)
		return
	}
	defer node.Close()

	ctx := context.Background()
	fmt.Println(node.Do(ctx, 2))
	fmt.Println(node.Do(ctx, 3))
	fmt.Println(node.Read(ctx, 0))
	// Output:
	// 2 <nil>
	// 5 <nil>
	// 5 <nil>
}
