apiVersion: v2
name: kimberlite
description: A replicated, multi-tenant table store for TypeScript teams.
type: application
version: 0.7.0
appVersion: 0.7.0
# Sidecar containers are on by default from 1.29.
kubeVersion: ">=1.29.0-0"
