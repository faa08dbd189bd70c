package translate

import (
	"context"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program/post"
)

// This file asks which members of a deployment still have an earlier release.

// AdmitReceipt refuses an unknown setting for receipts. It also refuses to require them while a member would forget that.
func AdmitReceipt(ctx context.Context, d Door, setting string) *msg.Error {
	if err := post.CheckReceipt(setting); err != nil {
		return msg.Invalid("%v", err)
	}
	if older := d.Describe().Older; setting == post.ReceiptRequired && older != nil {
		return older(ctx)
	}
	return nil
}

// upgradeRemedy tells an operator to upgrade, and names the members if they are known.
func upgradeRemedy(ctx context.Context, d Door) string {
	if older := d.Describe().Older; older != nil {
		if refusal := older(ctx); refusal != nil && refusal.Code == msg.CodeConflict {
			return refusal.Message
		}
	}
	return "upgrade all nodes"
}
