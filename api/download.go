package api

// DownloadPath is the path at which executors request signed URLs for s3:// artifacts from schedulers.
const DownloadPath = "/v1/executor/downloads"

// DownloadRequest is an executor's request for a signed URL.
type DownloadRequest struct {
	Task string `json:"task"`
	Key  string `json:"key"` // from the task's definition
	URI  string `json:"uri"` // of one of its artifacts, as in the spec
}

// SignedDownload is the response to a DownloadRequest.
type SignedDownload struct {
	URL string `json:"url"` // allows GET requests within the next minutes
}
