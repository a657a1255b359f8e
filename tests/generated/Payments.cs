// Payments with the generated client for C#. generated.sh runs this program.

using System;
using System.Collections.Generic;
using System.Threading;
using System.Threading.Tasks;
using Microsoft.Extensions.DependencyInjection;
using Quorate;
using Quorate.Api;
using Quorate.Client;
using Quorate.Extensions;
using Quorate.Model;

const string Huge = "170141183460469231731687303715884105728";

var services = new ServiceCollection();
services.AddApi(options => options
    .AddTokens(new BearerToken(Environment.GetEnvironmentVariable("QUORATE_TOKEN")!))
    .UseProvider<UnlimitedToken, BearerToken>()
    .AddApiHttpClients(client => client.BaseAddress = new Uri(Environment.GetEnvironmentVariable("QUORATE_ENDPOINTS")!)));
var provider = services.BuildServiceProvider();
var accounts = provider.GetRequiredService<IAccountsApi>();
var transfers = provider.GetRequiredService<ITransfersApi>();

await provider.GetRequiredService<ILedgersApi>().CreateLedgerAsync(new(id: "cs", asset: "USD", scale: 2));
foreach (var id in new[] { "cs:bank", "cs:shop", "cs:fees", "cs:vault" })
    Expect("created", (await accounts.CreateAccountAsync(new(id, "cs"))).Created()!.Result);
await accounts.CreateAccountAsync(new("cs:ann", "cs", creditLimit: "100.00"));

var payment = new CreateTransferRequest("cs-pay", debitAccount: "cs:ann", creditAccount: "cs:shop", amount: "12.50", code: 4294967295,
    metadata: new Dictionary<string, string> { ["order"] = "7" });
var paid = (await transfers.CreateTransferAsync(payment)).Created()!;
Expect(("created", "12.50", 4294967295, "7"), (paid.Result, paid.DecimalAmount, paid.Code, paid.Metadata!["order"]));
Expect("exists", (await transfers.CreateTransferAsync(payment)).Ok()!.Result);

var hold = new CreateTransferRequest("cs-hold", kind: "hold", debitAccount: "cs:ann", creditAccount: "cs:shop", amount: "60.00");
Expect("held", (await transfers.CreateTransferAsync(hold)).Created()!.Status);
var fee = new CreateTransactionRequestPostingsInnerFee("cs:fees", share: "2.5%");
var captured = (await transfers.CreateTransactionAsync(new("cs-capture", [new(kind: "capture", of: "cs-hold", fee: fee)]))).Created()!;
Expect("150", captured.Postings[1].Amount);
// The refund of a transaction is a transaction, although it is sent as a transfer.
var refunded = (await transfers.CreateTransferAsync(new("cs-refund", kind: "refund", of: "cs-capture"))).Created()!;
Expect(2, refunded.Postings!.Count);
Expect("fee", (await transfers.GetTransferAsync("cs-capture/2", minIndex: captured.Index)).Ok()!.Role);

var huge = new CreateTransfersRequestTransfersInner("cs-huge", debitAccount: "cs:bank", creditAccount: "cs:vault", amountMinor: Huge);
Expect("created", (await transfers.CreateTransfersAsync(new([huge]))).Ok()!.VarResults[0].Result);
Expect(Huge, (await accounts.GetAccountAsync("cs:vault")).Ok()!.Balance.Balance);
Expect(Huge, (await transfers.ListTransfersAsync(account: "cs:vault")).Ok()!.Data[0].Amount);

var refusal = await transfers.CreateTransferAsync(new("cs-much", debitAccount: "cs:ann", creditAccount: "cs:shop", amount: "999.00"));
var problem = refusal.Default()!;
Expect(("exceeds_credits", "not_applied", false), (problem.Code, problem.Outcome, problem.Retryable));
Expect((await transfers.GetTransferAsync("cs-much")).Ok()!.CreatedIndex, problem.Index);
Expect("-12.50", (await accounts.GetAccountAsync("cs:ann")).Ok()!.Balance.Display);

static void Expect<T>(T wanted, T got)
{
    if (!EqualityComparer<T>.Default.Equals(wanted, got))
        throw new Exception($"wanted {wanted}, but got {got}");
}

// The default provider lends the token out only every 40 ms.
class UnlimitedToken(TokenContainer<BearerToken> container) : TokenProvider<BearerToken>
{
    // In another assembly than the generated one, omit `internal`.
    protected internal override ValueTask<BearerToken> GetAsync(string header = "", CancellationToken cancellation = default) =>
        new(container.Tokens[0]);
}
