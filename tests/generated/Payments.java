// Payments with the generated client for Java. generated.sh runs this program.

import java.util.List;
import java.util.Map;
import org.openapitools.client.ApiClient;
import org.openapitools.client.ApiException;
import org.openapitools.client.api.AccountsApi;
import org.openapitools.client.api.LedgersApi;
import org.openapitools.client.api.TransfersApi;
import org.openapitools.client.model.*;

public class Payments {
  static final String HUGE = "170141183460469231731687303715884105728";

  static AccountsApi accounts;
  static TransfersApi transfers;

  public static void main(String[] arguments) throws Exception {
    var client = new ApiClient();
    client.updateBaseUri(System.getenv("QUORATE_ENDPOINTS"));
    client.setRequestInterceptor(request -> request.header("Authorization", "Bearer " + System.getenv("QUORATE_TOKEN")));
    accounts = new AccountsApi(client);
    transfers = new TransfersApi(client);

    var ledger = new CreateLedgerRequest().id("java").asset("USD").scale(2);
    new LedgersApi(client).createLedger(LedgersApi.APICreateLedgerRequest.newBuilder().createLedgerRequest(ledger).build());
    for (var id : List.of("java:bank", "java:shop", "java:fees", "java:vault")) {
      open(new CreateAccountRequest().id(id));
    }
    open(new CreateAccountRequest().id("java:ann").creditLimit("100.00"));

    var payment = purchase("java-pay", "12.50").code(4294967295L).metadata(Map.of("order", "7"));
    var paid = post(payment);
    expect(List.of("created", "12.50", 4294967295L, "7"), List.of(paid.getResult(), paid.getDecimalAmount(), paid.getCode(), paid.getMetadata().get("order")));
    expect("exists", post(payment).getResult());

    expect("held", post(purchase("java-hold", "60.00").kind("hold")).getStatus());
    var fee = new CreateTransactionRequestPostingsInnerFee().account("java:fees").share("2.5%");
    var posting = new CreateTransactionRequestPostingsInner().kind("capture").of("java-hold").fee(fee);
    var capture = new CreateTransactionRequest().id("java-capture").addPostingsItem(posting);
    var captured = transfers.createTransaction(TransfersApi.APICreateTransactionRequest.newBuilder().createTransactionRequest(capture).build());
    expect("150", captured.getPostings().get(1).getAmount());
    // The refund of a transaction is a transaction, although it is sent as a transfer.
    expect(2, post(new CreateTransferRequest().id("java-refund").kind("refund").of("java-capture")).getPostings().size());
    expect("fee", transfer("java-capture/2").getRole());

    var huge = new CreateTransfersRequestTransfersInner().id("java-huge").debitAccount("java:bank").creditAccount("java:vault").amountMinor(HUGE);
    var batch = TransfersApi.APICreateTransfersRequest.newBuilder().createTransfersRequest(new CreateTransfersRequest().addTransfersItem(huge));
    expect("created", transfers.createTransfers(batch.build()).getResults().get(0).getResult());
    expect(HUGE, balance("java:vault").getBalance());
    expect(HUGE, transfers.listTransfers(TransfersApi.APIListTransfersRequest.newBuilder().account("java:vault").build()).getData().get(0).getAmount());

    try {
      post(purchase("java-much", "999.00"));
      throw new AssertionError("it was not refused");
    } catch (ApiException error) {
      var problem = client.getObjectMapper().readValue(error.getResponseBody(), Problem.class);
      expect(List.of("exceeds_credits", "not_applied", false), List.of(problem.getCode(), problem.getOutcome(), problem.getRetryable()));
      expect(transfer("java-much").getCreatedIndex(), problem.getIndex());
    }
    expect("-12.50", balance("java:ann").getDisplay());
  }

  static void open(CreateAccountRequest account) throws ApiException {
    var request = AccountsApi.APICreateAccountRequest.newBuilder().createAccountRequest(account.ledger("java"));
    expect("created", accounts.createAccount(request.build()).getResult());
  }

  static CreateTransferRequest purchase(String id, String amount) {
    return new CreateTransferRequest().id(id).debitAccount("java:ann").creditAccount("java:shop").amount(amount);
  }

  static Posted post(CreateTransferRequest transfer) throws ApiException {
    return transfers.createTransfer(TransfersApi.APICreateTransferRequest.newBuilder().createTransferRequest(transfer).build());
  }

  static Transfer transfer(String id) throws ApiException {
    return transfers.getTransfer(TransfersApi.APIGetTransferRequest.newBuilder().id(id).build());
  }

  static AccountBalance balance(String id) throws ApiException {
    return accounts.getAccount(AccountsApi.APIGetAccountRequest.newBuilder().id(id).build()).getBalance();
  }

  static void expect(Object wanted, Object got) {
    if (!wanted.equals(got)) {
      throw new AssertionError("wanted " + wanted + ", but got " + got);
    }
  }
}
