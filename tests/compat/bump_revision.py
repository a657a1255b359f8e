"""Lets the snapshot of an empty etcd begin at a higher revision, with all earlier ones compacted.

    bump_revision.py SNAPSHOT REVISION

This stands in for `etcdutl snapshot restore --bump-revision --mark-compacted`, which the etcd of Debian lacks. etcd never starts
below its last compaction, so the snapshot must be taken after `etcdctl compact 1 --physical`.
"""

import hashlib
import sys
from pathlib import Path

snapshot, revision = Path(sys.argv[1]), int(sys.argv[2])
database = snapshot.read_bytes()[: -hashlib.sha256().digest_size]
for key in (b"scheduledCompactRev", b"finishedCompactRev"):
    old = key + (1).to_bytes(8, "big")
    if old not in database:
        sys.exit(f"{snapshot} was not compacted at revision 1")
    database = database.replace(old, key + revision.to_bytes(8, "big"))
snapshot.write_bytes(database + hashlib.sha256(database).digest())
