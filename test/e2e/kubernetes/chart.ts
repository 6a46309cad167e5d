import { createRequire } from 'node:module';
import { join } from 'node:path';
import { repository } from '../../support/files.ts';
import { type ProcessOptions, TestProcess } from '../../support/process.ts';

export const chart = join(repository, 'deploy/helm/kimberlite');
export const plainManifest = join(repository, 'deploy/kubernetes/kimberlite.yaml');

export const yaml = createRequire(join(repository, 'packages/node/package.json'))('yaml');

export interface Metadata {
  readonly name: string;
  readonly uid: string;
  readonly namespace: string;
  readonly labels?: Readonly<Record<string, string>>;
  readonly deletionTimestamp?: string;
}

export interface Variable {
  readonly name: string;
  readonly value?: string;
  readonly valueFrom?: {
    readonly fieldRef?: { readonly fieldPath: string };
    readonly secretKeyRef?: { readonly name: string; readonly key: string };
  };
}

export interface Probe {
  readonly exec?: { readonly command: readonly string[] };
  readonly httpGet?: { readonly path: string; readonly port: string; readonly scheme: string };
}

export interface Container {
  readonly name: string;
  readonly image: string;
  readonly restartPolicy?: string;
  readonly command?: readonly string[];
  readonly args?: readonly string[];
  readonly env?: readonly Variable[];
  readonly envFrom?: readonly { readonly secretRef: { readonly name: string } }[];
  readonly ports?: readonly { readonly name: string; readonly containerPort: number }[];
  readonly volumeMounts: readonly { readonly name: string; readonly mountPath: string }[];
  readonly startupProbe?: Probe;
  readonly readinessProbe?: Probe;
  readonly lifecycle?: { readonly preStop: { readonly exec: { readonly command: readonly string[] } } };
}

export interface FileSource {
  readonly name?: string;
  readonly secretName?: string;
  readonly optional?: boolean;
  readonly items?: readonly { readonly key: string; readonly path: string }[];
}

export interface Projection {
  readonly secret?: FileSource;
  readonly configMap?: FileSource;
  readonly serviceAccountToken?: { readonly path: string };
}

export interface Volume extends Projection {
  readonly name: string;
  readonly emptyDir?: object;
  readonly projected?: { readonly sources: readonly Projection[] };
  readonly persistentVolumeClaim?: { readonly claimName: string };
}

export interface PodSpec {
  readonly nodeName?: string;
  readonly serviceAccountName: string;
  readonly volumes: readonly Volume[];
  readonly initContainers?: readonly Container[];
  readonly containers: readonly Container[];
}

/** A Kubernetes object, with the fields that the tests read. */
export interface Resource<Spec = unknown> {
  readonly kind: string;
  readonly metadata: Metadata;
  readonly spec: Spec;
  readonly data?: Readonly<Record<string, string>>;
  readonly binaryData?: Readonly<Record<string, string>>;
}

export const parseManifest = (text: string): Resource[] =>
  yaml.parseAllDocuments(text).flatMap((document: { toJS: () => Resource | null }) => document.toJS() ?? []);

/** Returns a program's output. Rejects with its error output if it fails. */
export async function outputOf(program: string, args: readonly string[], options?: ProcessOptions): Promise<string> {
  const running = new TestProcess(program, args, options);
  if ((await running.ended).code === 0) return running.out;
  throw new Error(`${args.join(' ')} failed: ${running.err}`);
}

/** Renders the chart without a cluster. */
export const render = (helm: string, values: object, release = 'kimberlite', namespace = 'default'): Promise<string> =>
  outputOf(helm, ['template', release, chart, '--namespace', namespace, '--values', '-'], {
    stdin: JSON.stringify({ image: 'kimberlite', ...values }),
    env: { KUBECONFIG: '/dev/null' },
  });
