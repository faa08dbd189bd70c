package libraries

import (
	"context"
	"encoding/json"

	"github.com/Rhymond/go-money"
	govalues "github.com/govalues/money"
	"github.com/shopspring/decimal"
	"golang.org/x/text/currency"
)

func moneySamples() []sample {
	return []sample{
		kept("decimal-product", from(grossPrice, "12345678901234567.50")),
		kept("go-money-shares", from(splitBill, `{"amount":1000,"currency":"EUR"}`)),
		refused("currency-unit", from(readCurrency, "EUR"), (*currency.Unit).String,
			refusal{allRoles, "index", "its only field is unexported, so EUR would come back as XXX"}),
		refused("govalues-amount", from(readAmount, "10.50"), govalues.Amount.String,
			refusal{allBut(stepResult), "stores money.Amount as {}", "EUR 10.50 would come back as XXX 0, also with PlainJSON"},
			refusal{[]role{stepResult}, "not exported", "EUR 10.50 would come back as XXX 0"}),
	}
}

// grossPrice returns a number with more digits than a float64 has, and with trailing zeros that its JSON omits.
func grossPrice(ctx context.Context, m mock) (decimal.Decimal, error) {
	net, err := decimal.NewFromString(string(must(download(ctx, m))))
	return net.Mul(decimal.New(120, -2)), err
}

func splitBill(ctx context.Context, m mock) ([]*money.Money, error) {
	var bill money.Money
	if err := json.Unmarshal(must(download(ctx, m)), &bill); err != nil {
		return nil, err
	}
	return bill.Split(3)
}

func readCurrency(ctx context.Context, m mock) (*currency.Unit, error) {
	unit, err := currency.ParseISO(string(must(download(ctx, m))))
	return &unit, err
}

func readAmount(ctx context.Context, m mock) (govalues.Amount, error) {
	return govalues.ParseAmount("EUR", string(must(download(ctx, m))))
}
