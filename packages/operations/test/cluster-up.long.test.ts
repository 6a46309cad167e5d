import { describeKills } from './cluster-up-fixture.ts';

describeKills(1);
