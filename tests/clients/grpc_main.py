"""All tests of tests/clients/grpc.sh."""

import testbed
from grpc_calls import *  # noqa: F403
from grpc_locks import *  # noqa: F403

testbed.main()
