// Package artifact gives a task its job's artifacts: it downloads, verifies and unpacks them, for the task's user. It
// also manages the cache that all executors of an agent share.
//
// If the task cannot write to the cache, each artifact is unpacked there once, as a Tree. The executor copies trees, or
// mounts them as the lower layers of an overlay. Otherwise, the cache has the downloaded files, and each task gets a
// copy whose checksum is computed while copying. Either way, tasks run exactly the verified content, and no task can
// change another one's files.
package artifact
