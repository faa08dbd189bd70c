// Cart is a user function for Cloudstate: an event-sourced shopping cart. It imports nothing
// of Holdfast, and listens at HOST and PORT.
package main

import (
	"fmt"
	"log"
	"slices"

	"github.com/cloudstateio/go-support/cloudstate"
	"github.com/cloudstateio/go-support/cloudstate/eventsourced"
	"github.com/cloudstateio/go-support/cloudstate/protocol"
	"github.com/golang/protobuf/proto"
	"google.golang.org/protobuf/types/known/emptypb"
)

func main() {
	server, err := cloudstate.New(protocol.Config{ServiceName: "cart", ServiceVersion: "1.0.0"})
	if err != nil {
		log.Fatal(err)
	}
	err = server.RegisterEventSourced(&eventsourced.Entity{
		ServiceName:   "shop.ShoppingCart",
		PersistenceID: "cart",
		SnapshotEvery: 3, // small, so that a short session has a snapshot
		EntityFunc:    func(eventsourced.EntityID) eventsourced.EntityHandler { return &cart{} },
	}, protocol.DescriptorConfig{Service: "cart.proto"})
	if err != nil {
		log.Fatal(err)
	}
	log.Fatal(server.Run())
}

// cart is the entity of one user.
type cart struct{ items []*Item }

// HandleCommand checks a command, and emits its event.
func (c *cart) HandleCommand(ctx *eventsourced.Context, _ string, command proto.Message) (proto.Message, error) {
	switch command := command.(type) {
	case *AddRequest:
		if quantity := command.Item.GetQuantity(); quantity < 1 {
			return nil, fmt.Errorf("the quantity is %d: add at least 1", quantity)
		}
		ctx.Emit(&ItemAdded{Item: command.Item})
	case *RemoveRequest:
		if c.find(command.ProductId) < 0 {
			return nil, fmt.Errorf("the cart has no %s", command.ProductId)
		}
		ctx.Emit(&ItemRemoved{ProductId: command.ProductId})
	case *GetRequest:
		return &Cart{Items: c.items}, nil
	}
	return &emptypb.Empty{}, nil
}

// HandleEvent applies a new or a stored event.
func (c *cart) HandleEvent(_ *eventsourced.Context, event any) error {
	switch event := event.(type) {
	case *ItemAdded:
		if i := c.find(event.Item.ProductId); i >= 0 {
			c.items[i].Quantity += event.Item.Quantity
		} else {
			c.items = append(c.items, event.Item)
		}
	case *ItemRemoved:
		i := c.find(event.ProductId)
		c.items = slices.Delete(c.items, i, i+1)
	}
	return nil
}

// Snapshot returns the state.
func (c *cart) Snapshot(*eventsourced.Context) (any, error) { return &Cart{Items: c.items}, nil }

// HandleSnapshot restores the state.
func (c *cart) HandleSnapshot(_ *eventsourced.Context, snapshot any) error {
	c.items = snapshot.(*Cart).Items
	return nil
}

// find returns the index of a product, or -1.
func (c *cart) find(product string) int {
	return slices.IndexFunc(c.items, func(item *Item) bool { return item.ProductId == product })
}
