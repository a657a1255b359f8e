-- The books in PostgreSQL: the same rows as in Quorate, with an index for each job and no stored sums.
create table accounts (id text primary key, ledger text not null, debits bigint not null default 0, credits bigint not null default 0);
create table transfers (
  seq bigint primary key, id text not null unique, ledger text not null, kind text not null, status text not null,
  debit_account text not null, credit_account text not null, amount bigint not null, code int not null, "of" text,
  date date not null, created_at timestamptz not null, metadata jsonb not null);
create index on transfers (ledger, date);
create index on transfers (ledger, created_at);
create index on transfers (debit_account, date) include (amount, status);
create index on transfers (credit_account, date) include (amount, status);
create index on transfers ((metadata->>'order'));
create index on transfers ("of") where "of" is not null;
create index on transfers (created_at) where status = 'held';
create view posted as select * from transfers where status = 'posted';
create view movements as
  select seq, id, ledger, date, created_at, code, metadata, debit_account as account, credit_account as other, amount as debit, 0 as credit from posted
  union all
  select seq, id, ledger, date, created_at, code, metadata, credit_account, debit_account, 0, amount from posted;
