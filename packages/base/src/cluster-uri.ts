/** The subject alternative name that makes a certificate one of this cluster's peers. */
export const clusterUri = (cluster: string): string => `urn:kimberlite:cluster:${cluster}`;
