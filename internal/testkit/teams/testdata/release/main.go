// Command release is a part of the callees of package teams. It is compiled within the last release.
package main

import (
	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/server"
)

type book struct {
	Entries []string
	Closed  bool
}

type parcel struct{ Item string }

var (
	enterAccount = holdfast.NewUpdate[string, int](holdfast.NewEntity[book]("account"), "enter")
	enterDepot   = holdfast.NewUpdate[string, int](holdfast.NewEntity[book]("depot"), "enter")
	shipment     = holdfast.NewWorkflow[parcel, string]("shipment")
	_            = holdfast.NewSignal[string](shipment, "scan")
)

func enter(ctx *holdfast.UpdateContext[book], entry string) (int, error) {
	ctx.State.Entries = append(ctx.State.Entries, entry)
	return len(ctx.State.Entries), nil
}

func ship(ctx *holdfast.WorkflowContext, p parcel) (string, error) {
	_, err := enterDepot.Call(ctx.WithoutCancel(), ctx.ID(), "packed "+p.Item)
	return p.Item, err
}

func main() {
	server.Main(holdfast.NewApp("shipping", enterAccount.Handle(enter), enterDepot.Handle(enter), shipment.Handle(ship)))
}
