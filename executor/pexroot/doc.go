// Package pexroot caches the unpacked content of PEX files, so that each file is unpacked once per agent and not at
// every start of a task.
//
// Its directory has a PEX_ROOT for each combination of user and key:
//
//	secret         random bytes, from which NAME is derived
//	UID/NAME       the PEX_ROOT, which belongs to the user
//	UID/NAME.lock  locked with flock(2) while in use; its modification time is the last use
//	UID/NAME.size  disk usage in bytes
//	UID/NAME.dirs  its inventory, to detect deletions
//
// Everything except the PEX_ROOT itself belongs to the executor's user. So users cannot plant code for another user's
// tasks, or symlinks where root writes. Nor can they list the directories or read the secret, so a task cannot derive
// the PEX_ROOT of another key, even of its own user. Several PEX files can safely unpack into the same PEX_ROOT
// concurrently, because pex supports that.
package pexroot
