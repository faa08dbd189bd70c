package crdt_test

import (
	"fmt"

	"github.com/holdfast-io/holdfast/crdt"
)

// A delta travels as bytes, and may arrive twice.
func Example() {
	var here, there, delta crdt.PNCounter
	there.Add("there", -2)
	if err := delta.UnmarshalBinary(here.Add("here", 5).Bytes()); err != nil {
		panic(err)
	}
	there.Merge(&delta)
	there.Merge(&delta)
	fmt.Println(there.Value())
	// Output: 3
}

// An addition wins over a concurrent removal.
func ExampleORSet() {
	var phone crdt.ORSet
	phone.Add("phone", "milk")
	phone.Add("phone", "tea")
	laptop := crdt.Clone(&phone)

	cleared, added := phone.Clear(), laptop.Add("laptop", "tea")
	phone.Merge(added)
	laptop.Merge(cleared)
	fmt.Println(phone.Elements(), laptop.Elements())
	// Output: [tea] [tea]
}

func ExampleORMap() {
	var cart crdt.ORMap[crdt.PNCounter, *crdt.PNCounter]
	two := func(c *crdt.PNCounter, r crdt.Replica) { c.Add(r, 2) }
	cart.Update("phone", "tea", two)
	cart.Remove("tea")
	cart.Update("phone", "tea", two)
	fmt.Println(cart.Keys(), cart.Get("tea").Value())
	// Output: [tea] 2
}

// A post is the product of a register and a counter.
func ExampleGMap() {
	var here, there crdt.GMap[crdt.Product, *crdt.Product]
	here.Update("title", func(p *crdt.Product) *crdt.Product {
		return &crdt.Product{LWWRegister: *p.LWWRegister.Set("Hello", 1)}
	})
	here.Merge(there.Update("likes", func(p *crdt.Product) *crdt.Product {
		return &crdt.Product{GCounter: *p.GCounter.Add("there", 7)}
	}))
	title, _ := here.Get("title").LWWRegister.Value()
	fmt.Println(title, here.Get("likes").GCounter.Value())
	// Output: Hello 7
}

func ExampleLWWRegister() {
	var r crdt.LWWRegister
	r.Set("first", 100)
	r.Set("from a slow clock", 90)
	r.SetAt("too old", 95)
	value, _ := r.Value()
	fmt.Println(value, r.Clock())
	// Output: from a slow clock 101
}

func ExampleVote() {
	var online crdt.Vote
	online.Set("a", true)
	online.Set("b", true)
	online.Set("b", false)
	fmt.Println(online.Count("a", "b", "c"), online.Count("b", "c"))
	// Output: 1 0
}
