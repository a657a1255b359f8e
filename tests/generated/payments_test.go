// Payments with the generated client for Go. generated.sh adds the program of the guide, which has the function connect.

package main

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"testing"

	"shop/quorate"
)

const huge = "170141183460469231731687303715884105728"

func must[T any](value T, _ *http.Response, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func expect(t *testing.T, wanted string, got ...any) {
	t.Helper()
	if text := fmt.Sprintln(got...); text != wanted+"\n" {
		t.Fatalf("wanted %s, but got %s", wanted, text)
	}
}

func transfer(id, debit, credit, amount string) quorate.CreateTransferRequest {
	request := quorate.NewCreateTransferRequest(id)
	request.SetDebitAccount(debit)
	request.SetCreditAccount(credit)
	request.SetAmount(amount)
	return *request
}

func TestPayments(t *testing.T) {
	ctx := context.Background()
	node := connect([]string{os.Getenv("QUORATE_ENDPOINTS")}, os.Getenv("QUORATE_TOKEN")).nodes[0]
	// This test repeats nothing, so it waits for a busy machine.
	node.GetConfig().HTTPClient.Timeout = 0
	accounts, transfers := node.AccountsAPI, node.TransfersAPI
	post := transfers.CreateTransfer(ctx).CreateTransferRequest

	must(node.LedgersAPI.CreateLedger(ctx).CreateLedgerRequest(quorate.CreateLedgerRequest{Id: "go", Asset: "USD", Scale: 2}).Execute())
	for _, id := range []string{"go:bank", "go:shop", "go:fees", "go:vault"} {
		must(accounts.CreateAccount(ctx).CreateAccountRequest(quorate.CreateAccountRequest{Id: id, Ledger: "go"}).Execute())
	}
	ann := quorate.CreateAccountRequest{Id: "go:ann", Ledger: "go", CreditLimit: quorate.PtrString("100.00")}
	must(accounts.CreateAccount(ctx).CreateAccountRequest(ann).Execute())

	payment := transfer("go-pay", "go:ann", "go:shop", "12.50")
	payment.SetCode(4294967295)
	payment.SetMetadata(map[string]string{"order": "7"})
	paid := must(post(payment).Execute())
	expect(t, "created 12.50 4294967295 7", paid.GetResult(), paid.GetDecimalAmount(), paid.GetCode(), paid.Metadata["order"])
	expect(t, "exists", must(post(payment).Execute()).GetResult())

	hold := transfer("go-hold", "go:ann", "go:shop", "60.00")
	hold.SetKind("hold")
	expect(t, "held", must(post(hold).Execute()).Status)
	fee := quorate.NewCreateTransactionRequestPostingsInnerFee("go:fees")
	fee.SetShare("2.5%")
	postings := make([]quorate.CreateTransactionRequestPostingsInner, 1)
	postings[0].SetKind("capture")
	postings[0].SetOf("go-hold")
	postings[0].SetFee(*fee)
	capture := quorate.CreateTransactionRequest{Id: "go-capture", Postings: postings}
	captured := must(transfers.CreateTransaction(ctx).CreateTransactionRequest(capture).Execute())
	expect(t, "150", captured.Postings[1].Amount)
	// The refund of a transaction is a transaction, although it is sent as a transfer.
	refund := quorate.NewCreateTransferRequest("go-refund")
	refund.SetKind("refund")
	refund.SetOf("go-capture")
	expect(t, "2", len(must(post(*refund).Execute()).Postings))
	expect(t, "fee", must(transfers.GetTransfer(ctx, "go-capture/2").MinIndex(captured.Index).Execute()).GetRole())

	row := quorate.NewCreateTransfersRequestTransfersInner("go-huge")
	row.SetDebitAccount("go:bank")
	row.SetCreditAccount("go:vault")
	row.SetAmountMinor(huge)
	batch := quorate.CreateTransfersRequest{Transfers: []quorate.CreateTransfersRequestTransfersInner{*row}}
	expect(t, "created", must(transfers.CreateTransfers(ctx).CreateTransfersRequest(batch).Execute()).Results[0].Result)
	expect(t, huge, must(accounts.GetAccount(ctx, "go:vault").Execute()).Balance.Balance)
	expect(t, huge, must(transfers.ListTransfers(ctx).Account("go:vault").Execute()).Data[0].Amount)

	_, _, err := post(transfer("go-much", "go:ann", "go:shop", "999.00")).Execute()
	var failure *quorate.GenericOpenAPIError
	if !errors.As(err, &failure) {
		t.Fatalf("it was not refused: %v", err)
	}
	problem := failure.Model().(quorate.Problem)
	expect(t, "exceeds_credits not_applied false", problem.Code, problem.Outcome, problem.Retryable)
	expect(t, must(transfers.GetTransfer(ctx, "go-much").Execute()).CreatedIndex, problem.GetIndex())
	expect(t, "-12.50", must(accounts.GetAccount(ctx, "go:ann").Execute()).Balance.Display)

	must(node.ClusterAPI.GetCluster(ctx).Execute())
	must(transfers.GetFeed(ctx).Since("0").Execute())
}
