package api

// ChecksumRequest asks a scheduler to read the checksum of an artifact, with the access of a job's team.
type ChecksumRequest struct {
	// URL of a file with the output of `sha256sum`, or the 64 digits alone: `http://`, `https://` or `s3://`.
	From string `json:"from"`
	// Name of the artifact's file. It selects the line, if there are several.
	File string `json:"file,omitempty"`
}

// Checksum is the checksum of an artifact.
type Checksum struct {
	SHA256 string `json:"sha256"` // 64 hexadecimal digits
}
