// Package backup defines the file format for backups of a cluster's state, and writes, verifies and reads such files.
// Package contents interprets the records in them.
//
// A file holds every record as of one journal index, in the journal's encoding. So records and fields that
// this version does not know are kept, and a restore brings them back. The event log is not included.
//
// The API streams backups of a scheduler's state. Package scheduler reads and writes journals. Package
// restore turns a backup into the state of a new incarnation.
//
// # Secrets
//
// A backup contains the secrets stored in records: webhook secrets, token hashes and run parameters. Files are readable
// only by their owner (mode 0600). Protect them like the journal.
//
// # The format, versions 1.0 and 2.0
//
// The two differ only in the version of their records. Integers are little endian. The file begins with
//
//	 0  "PERIGBAK"
//	 8  version: the major number, 2 bytes, and the minor one, 2 bytes
//	12  CRC-32C of the 12 bytes before, 4 bytes
//
// followed by chunks without gaps:
//
//	 0  kind: 1 header, 2 records, 3 trailer; 1 byte
//	 1  compression of the content: 0 none, 1 deflate; 1 byte
//	 2  0, 2 bytes
//	 4  length of the content as it is stored, 4 bytes
//	 8  CRC-32C of the content as it is stored, 4 bytes
//	12  CRC-32C of the 12 bytes before, 4 bytes
//	16  content
//
// The header comes first and the trailer last. Both are JSON. Between them are the records, in ascending
// order of keys: key and value, each after its length as a varint. The trailer has the number of records,
// the number of bytes before it, and their SHA-256.
//
// Each chunk's head has its own checksum so that the length can be trusted, which distinguishes a truncated file from a
// damaged one. A newer minor version only adds fields to the header or trailer, and can be read. A newer major version
// is rejected.
package backup
