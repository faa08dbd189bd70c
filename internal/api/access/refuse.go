package access

import "github.com/holdfast-io/holdfast/internal/msg"

// Refuse returns an error unless the caller also has a second right, beside the one that the Guard has checked.
// A nil caller has needed no login, and has all rights.
func (c *Caller) Refuse(n Need) *msg.Error {
	if c == nil {
		return nil
	}
	if err := c.check(n); err != nil {
		return msg.Errorf(msg.CodeDenied, "%v", err)
	}
	return nil
}
