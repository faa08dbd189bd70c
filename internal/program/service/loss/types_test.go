package loss

import (
	"encoding/json"
	"errors"
	"strconv"
	"strings"
	"time"
)

// These types have methods for JSON or text. Some of them lose data.

// Stamp has the methods of its embedded time.
type Stamp struct {
	time.Time
	By string
}

// OneWay cannot read what it writes.
type OneWay int

func (o OneWay) MarshalJSON() ([]byte, error) { return json.Marshal("number " + strconv.Itoa(int(o))) }

// Cents is written in another unit than it is read.
type Cents int

func (c Cents) MarshalJSON() ([]byte, error) { return json.Marshal(int(c) / 100) }

// Masked is written as stars.
type Masked string

func (Masked) MarshalText() ([]byte, error) { return []byte("***"), nil }

// Upper changes when it is read.
type Upper string

func (u *Upper) UnmarshalText(text []byte) error {
	*u = Upper(strings.ToUpper(string(text)))
	return nil
}

// Hex is sound, and has only unexported data.
type Hex struct{ n int64 }

func (h Hex) MarshalText() ([]byte, error) { return strconv.AppendInt(nil, h.n, 16), nil }

func (h *Hex) UnmarshalText(text []byte) (err error) {
	h.n, err = strconv.ParseInt(string(text), 16, 64)
	return err
}

// Pointed is sound where it has an address.
type Pointed struct{ n int64 }

func (p *Pointed) MarshalJSON() ([]byte, error)    { return json.Marshal(p.n) }
func (p *Pointed) UnmarshalJSON(text []byte) error { return json.Unmarshal(text, &p.n) }

// Deaf reads into a copy.
type Deaf int

func (d Deaf) MarshalJSON() ([]byte, error) { return json.Marshal(int(d)) }
func (Deaf) UnmarshalJSON([]byte) error     { return nil }

// Forgetful does not write one of its fields.
type Forgetful struct{ Kept, Added int }

func (f Forgetful) MarshalJSON() ([]byte, error)     { return json.Marshal(f.Kept) }
func (f *Forgetful) UnmarshalJSON(text []byte) error { return json.Unmarshal(text, &f.Kept) }

// Defaulted reads an omitted zero as 3.
type Defaulted struct {
	Retries int `json:",omitempty"`
}

func (d *Defaulted) UnmarshalJSON(text []byte) error {
	type bare Defaulted
	d.Retries = 3
	return json.Unmarshal(text, (*bare)(d))
}

// Money calls itself zero although it has a currency.
type Money struct {
	Amount   int
	Currency string
}

func (m Money) IsZero() bool { return m.Amount == 0 }

// Positive refuses to read some values that it writes.
type Positive int

func (p *Positive) UnmarshalJSON(text []byte) error {
	if text[0] == '-' {
		return errors.New("negative")
	}
	return json.Unmarshal(text, (*int)(p))
}

// Day embeds a time and declares methods of its own.
type Day struct {
	time.Time
	cache string
}

func (d Day) MarshalJSON() ([]byte, error) { return json.Marshal(d.Format(time.DateOnly)) }

func (d *Day) UnmarshalJSON(text []byte) (err error) {
	d.Time, err = time.Parse(`"`+time.DateOnly+`"`, string(text))
	return err
}

// Dated is generic, embeds a time, and declares methods of its own.
type Dated[T any] struct {
	time.Time
	Value T
}

func (d Dated[T]) MarshalJSON() ([]byte, error) { return json.Marshal([]any{d.Time, d.Value}) }

func (d *Dated[T]) UnmarshalJSON(text []byte) error {
	return json.Unmarshal(text, &[]any{&d.Time, &d.Value})
}

// Left and Right have a field of the same name.
type (
	Left  struct{ ID, A int }
	Right struct{ ID, B int }
	Both  struct {
		Left
		Right
	}
	Outer struct {
		*Left
		ID int
	}
)

type (
	hidden  struct{ N int }
	Veiled  struct{ *hidden }
	Private struct {
		Name   string
		secret string
	}
	Sparse struct {
		N int `json:",omitempty"`
	}
	OnSparse struct{ *Sparse }
	Tree     struct{ Next *Tree }
)
