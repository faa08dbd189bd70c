package entries

import (
	"cmp"
	"fmt"

	"github.com/holdfast-io/holdfast/internal/program/service/loss"
)

// losses has the errors of the entries of a map or list in memory. The turn that stores or sends it decides about them.
type losses struct {
	first error // may be waived
	worst error // the first one that PlainJSON does not cure, or else the first one that is not waived
}

// loss implements loss.Collection.
func (l *losses) loss(literal bool) error {
	if literal {
		return loss.Recorded(l.first)
	}
	return l.worst
}

// refuse fails the turn if an entry cannot be stored, and reports whether it did. Without a turn it keeps the
// error of a loss for later.
func (l *losses) refuse(t Turn, s *Site, err error) bool {
	if t != nil {
		return s.refuse(t, err)
	}
	if !loss.Is(err) {
		panic("holdfast: " + loss.Recorded(err).Error())
	}

	l.first = cmp.Or(l.first, err)
	isWorse := l.worst == nil || (loss.IsCurable(l.worst) && !loss.IsCurable(err))
	if isWorse && !loss.IsWaived(err) {
		l.worst = err
	}
	return false
}

// refuse fails a turn unless the field accepts an entry with that error, and reports whether it did.
func (s *Site) refuse(t Turn, err error) bool {
	curable := loss.IsCurable(err)
	if loss.IsWaived(err) || (s.PlainJSON && curable) {
		return false
	}

	if curable {
		err = fmt.Errorf("%w%s", err, loss.PlainAdvice(err))
	}
	t.Fail(err)
	return true
}
