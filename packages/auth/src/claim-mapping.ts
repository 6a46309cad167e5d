import { err, type Grant, ok, type Result, type Role, roles } from '@kimberlite/base';
import { findClaim, parseGrant, standardGrantClaim } from './claims.ts';
import { quote } from './quote.ts';

/** Gives a role to tokens whose role claim has this value. */
export interface RoleRule {
  readonly value: string;
  readonly role: Role;
  /** With `read`, also gives the rights of `call`. */
  readonly alsoCalls?: true;
}

/**
 * Gives a tenant to tokens whose tenant claim has this value. If `tenantId` is `*`, the value is a pattern: `org-*`
 * maps the claim `org-7` to tenant 7.
 */
export interface TenantRule {
  readonly value: string;
  readonly tenantId: number | 'all' | '*';
}

/** Where an identity provider's tokens state what they allow. */
export interface ClaimMapping {
  /** The claim that states a token's role, tenant, tables and topics. @default 'kimberlite' */
  readonly grantClaim?: string | undefined;
  /** The claim that `roles` maps to a role. It applies only if `tenantClaim` is set too. */
  readonly roleClaim?: string | undefined;
  readonly roles?: readonly RoleRule[] | undefined;
  readonly tenantClaim?: string | undefined;
  /** Maps the values of `tenantClaim` to tenants. @default the claim holds a tenant id */
  readonly tenants?: readonly TenantRule[] | undefined;
}

/**
 * The claims whose text is split at spaces, as OAuth specifies for scopes. Other claims are not split, because a
 * group's name may contain spaces.
 */
const scopeClaims: readonly string[] = ['scope', 'scp'];

function valuesOf(name: string, claim: unknown): readonly string[] {
  if (typeof claim === 'string' && scopeClaims.includes(name)) return claim.split(' ');
  return [claim]
    .flat()
    .flatMap((value) => (typeof value === 'string' || Number.isSafeInteger(value) ? String(value) : []));
}

/** Refuses leading zeros, so that two different values never name one tenant. */
const tenantIdOf = (text: string): number | null =>
  /^[1-9]\d*$/.test(text) && Number.isSafeInteger(Number(text)) ? Number(text) : null;

/** `read+call` lies between `read` and `write`. */
const rankOf = ({ role, alsoCalls }: RoleRule): number => roles.indexOf(role) + (alsoCalls ? 0.5 : 0);

const lowerRole = (a: Role, b: Role): Role => (roles.indexOf(a) < roles.indexOf(b) ? a : b);

/** Reads a grant from a provider's tokens. A value that no rule names grants nothing. */
export class GrantReader {
  /** Whether the grant is in the `kimberlite` claim alone, where clients can read it too. */
  readonly isStandard: boolean;
  private readonly mapping: ClaimMapping;
  private readonly listed = new Map<string, (number | 'all')[]>();
  private readonly patterns: (readonly string[])[] = [];

  constructor(mapping: ClaimMapping) {
    const { grantClaim = standardGrantClaim, roleClaim, tenantClaim } = mapping;
    this.mapping = mapping;
    this.isStandard = grantClaim === standardGrantClaim && (roleClaim ?? tenantClaim) === undefined;
    for (const { value, tenantId } of mapping.tenants ?? [{ value: '*', tenantId: '*' }]) {
      if (tenantId === '*') this.patterns.push(value.split('*'));
      else this.listed.set(value, [...(this.listed.get(value) ?? []), tenantId]);
    }
  }

  /** Reads the grant from a token's claims. An error is a phrase that continues the words "the token has an". */
  read(payload: unknown): Result<Grant, string> {
    const { grantClaim = standardGrantClaim, roleClaim, tenantClaim } = this.mapping;
    const stated = findClaim(payload, grantClaim);
    if (roleClaim === undefined || tenantClaim === undefined) return parseGrant(grantClaim, stated);
    const rule = this.ruleOf(roleClaim, findClaim(payload, roleClaim));
    if (!rule.ok) return rule;
    const { role, alsoCalls } = rule.value;
    const tenant = this.tenantOf(tenantClaim, findClaim(payload, tenantClaim));
    if (!tenant.ok) return tenant;
    if (stated === undefined)
      return ok({ role, tenantId: tenant.value, tables: null, ...(alsoCalls && { alsoCalls }) });
    // The token also states a grant. Each limits the other, so that neither restriction is lost.
    const limit = parseGrant(grantClaim, stated);
    if (!limit.ok) return limit;
    // Refuse a token with `call` in one claim and `read` in the other. Neither role includes the other: only `call` may
    // run mutations.
    if (!alsoCalls && [role, limit.value.role].sort().join() === 'call,read') {
      return err(`invalid claim ${grantClaim}: it has the role ${limit.value.role}, but ${roleClaim} gives ${role}`);
    }
    const tenantId = tenant.value === 'all' ? limit.value.tenantId : tenant.value;
    if (limit.value.tenantId === 'all' || limit.value.tenantId === tenantId) {
      const keepsBoth = alsoCalls && ['write', 'admin'].includes(limit.value.role);
      return ok({
        role: lowerRole(role, limit.value.role),
        tenantId,
        tables: limit.value.tables,
        ...(limit.value.topics && { topics: limit.value.topics }),
        ...(keepsBoth && { alsoCalls }),
      });
    }
    return err(
      `invalid claim ${grantClaim}: it names tenant ${limit.value.tenantId}, but ${tenantClaim} names ${tenantId}`,
    );
  }

  /** The matching rule that allows the most. */
  private ruleOf(name: string, claim: unknown): Result<RoleRule, string> {
    const rules = this.mapping.roles ?? [];
    const values = new Set(valuesOf(name, claim));
    const [highest] = rules.filter(({ value }) => values.has(value)).sort((a, b) => rankOf(b) - rankOf(a));
    if (highest !== undefined) return ok(highest);
    const expected = quote(rules.map(({ value }) => value));
    return err(`invalid claim ${name}: it is ${quote(claim)}, but authRoles expects one of ${expected}`);
  }

  private tenantOf(name: string, claim: unknown): Result<number | 'all', string> {
    const found = [...new Set(valuesOf(name, claim).flatMap((value) => this.tenantsNamedBy(value)))];
    const [only] = found;
    if (only !== undefined && found.length === 1) return ok(only);
    const invalid = (problem: string) => err(`invalid claim ${name}: it is ${quote(claim)}, ${problem}`);
    if (only !== undefined) return invalid(`which names the tenants ${quote(found)}, but a token can have only one`);
    // Do not quote the values of `authTenants` in the error, because they name other customers.
    return invalid(`but must be ${this.mapping.tenants ? 'a value that authTenants lists' : 'a tenant id from 1'}`);
  }

  private tenantsNamedBy(value: string): readonly (number | 'all')[] {
    const matched = this.patterns.flatMap(([before = '', after = '']) => {
      if (!value.startsWith(before) || !value.endsWith(after)) return [];
      return tenantIdOf(value.slice(before.length, value.length - after.length)) ?? [];
    });
    return [...(this.listed.get(value) ?? []), ...matched];
  }
}
